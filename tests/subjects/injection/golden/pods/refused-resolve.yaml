apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-resolve: secret/db,secret/typo
spec:
  automountServiceAccountToken: false
  containers: [{name: app, image: app, volumeMounts: [{name: all, mountPath: /all}]}]
  volumes: [{name: all, projected: {sources: [{secret: {name: db}}, {configMap: {name: web}}]}}]
