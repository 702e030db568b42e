apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-secret-files: tls.crt=pki/issue/web?common_name=web#certificate
spec:
  automountServiceAccountToken: false
  initContainers:
    - {name: migrate, image: app}
    - {name: proxy, image: proxy, restartPolicy: Always}
  containers:
    - name: app
      image: app
      volumeMounts:
        - {name: vault-secrets, mountPath: /etc/tls.crt, subPath: tls.crt}
