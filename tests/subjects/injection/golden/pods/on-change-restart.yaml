apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-on-change: restart
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
      env:
        - {name: PASSWORD, value: "vault:secret/shop/db#password"}
