apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-keep: "yes"
    pod.boostport.com/vault-credentials: Token
    pod.boostport.com/vault-cpu: fast
    pod.boostport.com/vault-memory: 64m
    pod.boostport.com/vault-run-as-user: postgres
    pod.boostport.com/vault-unresolved-references: "off"
    pod.boostport.com/vault-refresh-interval: "30"
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
