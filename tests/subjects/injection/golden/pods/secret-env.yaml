apiVersion: v1
kind: Pod
metadata:
  name: web
  labels:
    pod.boostport.com/vault-approle: shop.db
  annotations:
    pod.boostport.com/vault-secret-env: |
      # For each container.
      USER=secret/shop/db#user
      worker/PASSWORD="secret/shop/worker#password"
      worker/URL=amqp://${vault:secret/shop/queue#user}@queue
spec:
  automountServiceAccountToken: false
  containers:
    - {name: app, image: app}
    - {name: worker, image: app, env: [{name: PASSWORD, value: from-the-chart}]}
