apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-refresh: "1"
    pod.boostport.com/vault-secret-env: USER=database/creds/app#username
spec:
  automountServiceAccountToken: false
  initContainers:
    - {name: render, image: app, volumeMounts: [{name: shared, mountPath: /shared}]}
    - name: migrate
      image: app
      volumeMounts:
        - {name: shared, mountPath: /shared, readOnly: true}
        - {name: scratch, mountPath: /tmp}
        - {name: empty, mountPath: /empty}
  containers:
    - {name: app, image: app, volumeMounts: [{name: shared, mountPath: /shared}, {name: empty, mountPath: /empty}]}
  volumes:
    - {name: shared, emptyDir: {}}
    - {name: scratch, emptyDir: {}}
    - {name: empty, projected: {sources: null}}
