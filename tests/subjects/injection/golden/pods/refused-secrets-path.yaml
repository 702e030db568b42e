# The space would be a part of the path.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
    pod.boostport.com/vault-secrets-path: "/etc/secrets "
spec:
  automountServiceAccountToken: false
  containers:
    - {name: app, image: app}
