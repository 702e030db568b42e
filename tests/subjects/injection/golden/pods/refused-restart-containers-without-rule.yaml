apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-approle: shop.db
    pod.boostport.com/vault-init-container: own
    pod.boostport.com/vault-on-change: restart-containers
spec:
  automountServiceAccountToken: false
  initContainers:
    - {name: own, image: init}
    - {name: keep, image: init, args: [keep], restartPolicy: Always}
  containers:
    - {name: app, image: app}
