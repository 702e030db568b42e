apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-unresolved-references: ignore
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
      env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: db, key: password}}}]
      envFrom: [{configMapRef: {name: settings}, prefix: APP_}]
      volumeMounts: [{name: config, mountPath: /etc/app.yaml, subPath: app.yaml}]
  volumes: [{name: config, configMap: {name: web, defaultMode: 288}}]
