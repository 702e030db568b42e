apiVersion: v1
kind: Pod
metadata:
  name: web
  namespace: unwatched
  labels:
    pod.boostport.com/vault-approle: shop.db
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
