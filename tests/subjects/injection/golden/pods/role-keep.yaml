apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-role: web
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-role: a-name-from-the-annotation
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app}]
