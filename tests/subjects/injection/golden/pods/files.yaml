apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: |
      password=secret/shop/db#password
      all/=secret/shop/web
    pod.boostport.com/vault-secrets-path: /etc/secrets/
    pod.boostport.com/vault-containers: app
    pod.boostport.com/vault-discard-token: "true"
spec:
  automountServiceAccountToken: false
  initContainers: [{name: migrate, image: app}]
  containers: [{name: app, image: app}]
