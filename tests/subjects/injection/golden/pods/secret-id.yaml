apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-credentials: secret-id
    pod.boostport.com/vault-approle: a-name-from-the-annotation
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
