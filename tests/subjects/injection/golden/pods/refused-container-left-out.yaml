# The step must not get the key that its title names.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-containers: app
spec:
  automountServiceAccountToken: false
  containers:
    - {name: app, image: app}
    - name: step
      image: app
      env: [{name: TITLE, value: "Use ${vault:secret/shop/deploy#key}"}]
