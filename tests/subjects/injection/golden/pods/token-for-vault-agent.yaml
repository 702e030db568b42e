apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
spec:
  automountServiceAccountToken: false
  containers:
    - {name: app, image: app, volumeMounts: [{name: vault-credentials, mountPath: /credentials, readOnly: true}]}
    - {name: agent, image: "hashicorp/vault:2.0", volumeMounts: [{name: vault-credentials, mountPath: /credentials}]}
