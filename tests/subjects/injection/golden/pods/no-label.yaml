apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    app: web
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/shop/db#password
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
      env:
        - {name: PASSWORD, value: "vault:secret/shop/db#password"}
