apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
spec:
  automountServiceAccountToken: false
  containers:
    - {name: vault-keep, image: app, volumeMounts: [{name: vault-env, mountPath: /vault/secrets/a}]}
  volumes: [{name: vault-env, emptyDir: {}}]
