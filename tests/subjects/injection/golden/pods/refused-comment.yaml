# The comment would be a part of the URL.
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-env: "URL=redis://:${vault:secret/shop/cache#password}@cache # the cache"
spec:
  automountServiceAccountToken: false
  containers:
    - {name: app, image: app}
