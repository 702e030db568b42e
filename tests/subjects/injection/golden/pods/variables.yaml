apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
spec:
  automountServiceAccountToken: false
  containers:
    - name: app
      image: app
      env:
        - {name: WHOLE, value: "vault:secret/shop/db?version=3#password decode=base64"}
        - {name: INSIDE, value: "postgres://app:${vault:secret/shop/db#password encode=url}@$(HOST)/$${vault:a/b#c}"}
        - {name: ESCAPED, value: "vault::secret/shop/db#password"}
        - {name: ADDRESS, value: "vault:8200/v1"}
