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
        - {name: ESCAPED, value: "vault::v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4"}
        - {name: CIPHERTEXT, value: "vault:v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4"}
