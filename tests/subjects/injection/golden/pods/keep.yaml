apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-refresh-interval: 30s
    pod.boostport.com/vault-credentials: token
    pod.boostport.com/vault-cpu: 100m
    pod.boostport.com/vault-memory: 32Mi
    pod.boostport.com/vault-run-as-user: "1000"
    backup.velero.io/backup-volumes: vault-secrets
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 600
  containers: [{name: app, image: app}]
