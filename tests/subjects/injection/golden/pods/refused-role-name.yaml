apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-approle: shop/db
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
