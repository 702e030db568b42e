apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-init-container: install
spec:
  automountServiceAccountToken: false
  initContainers: [{name: install, image: init}]
  containers: [{name: app, image: app}]
