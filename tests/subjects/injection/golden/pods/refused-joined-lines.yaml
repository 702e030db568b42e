apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-env: >
      PASSWORD=secret/shop/db#password
      URL=redis://:${vault:secret/shop/cache#password encode=url}@cache
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
