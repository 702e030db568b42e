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
        - {name: NO_KEY, value: "vault:secret/shop/db"}
        - {name: SYSTEM, value: "vault:sys/health#version"}
        - {name: ENCODING, value: "vault:secret/shop/db#password encode=hcl"}
        - {name: UNCLOSED, value: "a ${vault:secret/shop/db#password"}
        - {name: BANK_VAULTS, value: "vault:login"}
        - {name: CIPHERTEXT, value: "vault:v1:8SDd3WHDOjf7mq69CyCq/jBXAiQQAVZRkFM13ok4"}
