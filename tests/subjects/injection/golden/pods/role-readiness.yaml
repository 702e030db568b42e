apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-role: web
  annotations:
    pod.boostport.com/vault-secret-files: password=database/creds/web#password
    pod.boostport.com/vault-readiness: "true"
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
