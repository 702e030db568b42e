apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-credentials: wrapped-secret-id
spec:
  automountServiceAccountToken: false
  hostNetwork: true
  containers: [{name: app, image: app}]
