apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
    pod.boostport.com/vault-on-change: http://127.0.0.1:9090/-/reload
spec:
  automountServiceAccountToken: false
  resources: {limits: {cpu: "1", memory: 256Mi}}
  containers: [{name: app, image: app}]
