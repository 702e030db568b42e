apiVersion: v1
kind: Pod
metadata:
  name: token-with-sub-path
  labels: {pod.boostport.com/vault-approle: shop.web}
spec:
  containers:
    - name: app
      image: app:1
      volumeMounts: [{name: vault-credentials, mountPath: /home/app/.vault-token, subPath: token}]
