# The application of leak.sh. It has no vault-on-change, so only a restart replaces its variables.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web, pod.boostport.com/vault-approle: shop.web}
      annotations:
        pod.boostport.com/vault-keep: "true"
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: busybox:1.37
          command: [sleep, "3600"]
          env:
            - {name: PASSWORD, value: "vault:secret/shop/web#password"}
            - {name: REPORTS_USER, value: "vault:database/static-creds/reports#username"}
            - {name: REPORTS_PASSWORD, value: "vault:database/static-creds/reports#password"}
            - {name: ORDERS_USER, value: "vault:database/creds/orders#username"}
            - {name: ORDERS_PASSWORD, value: "vault:database/creds/orders#password"}
