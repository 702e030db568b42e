apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
    pod.boostport.com/vault-credentials: secret-id
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-discard-token: "true"
    pod.boostport.com/vault-containers: worker
spec:
  automountServiceAccountToken: false
  os: {name: windows}
  containers: [{name: app, image: app}]
