apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-init-container: vault-init
spec:
  automountServiceAccountToken: false
  initContainers:
    - {name: vault-init, image: init}
    - {name: vault-keep, image: init, args: [keep]}
  containers:
    - {name: app, image: app}
