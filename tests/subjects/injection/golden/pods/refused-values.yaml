# One error, because several come in the random order of a map.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-memory: 64m
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
