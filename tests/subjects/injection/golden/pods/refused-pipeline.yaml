# The title may be that of a pull request.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
    tekton.dev/taskRun: build
spec:
  automountServiceAccountToken: false
  containers:
    - name: step
      image: app
      env: [{name: TITLE, value: "Use ${vault:secret/shop/deploy#key}"}]
