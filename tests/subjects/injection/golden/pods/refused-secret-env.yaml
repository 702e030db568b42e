apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-env: |
      A: secret/shop/db#password
      worker/B=secret/shop/db#password
      C=secret/shop/db#user
      C=secret/shop/db#password
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
