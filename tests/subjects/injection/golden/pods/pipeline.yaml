# A line gives a secret to a container that is left out, and the author states that all variables are its own.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
    tekton.dev/taskRun: build
  annotations:
    pod.boostport.com/vault-containers: step
    pod.boostport.com/vault-literal-env: "false"
    pod.boostport.com/vault-secret-env: app/KEY=secret/shop/deploy#key
spec:
  automountServiceAccountToken: false
  containers:
    - {name: app, image: app, envFrom: [{secretRef: {name: db}}]}
    - name: step
      image: app
      env: [{name: TITLE, value: "Use ${vault:secret/shop/deploy#key}"}]
