apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-role: web
  annotations:
    pod.boostport.com/vault-credentials: secret-id
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
