apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-role: web
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
