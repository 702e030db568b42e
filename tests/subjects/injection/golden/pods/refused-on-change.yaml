apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-on-change: http://127.0.0.1/
spec:
  automountServiceAccountToken: false
  hostNetwork: true
  containers:
    - name: app
      image: app
      env:
        - {name: PASSWORD, value: "vault:secret/shop/db#password"}
