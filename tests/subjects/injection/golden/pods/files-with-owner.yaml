apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: key=pki/issue/web?common_name=$(POD_NAME)#private_key mode=0400
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
      securityContext: {runAsUser: 999}
      volumeMounts: [{name: vault-secrets, mountPath: /etc/tls}]
  volumes: [{name: vault-secrets, emptyDir: {}}]
