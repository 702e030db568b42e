# A server that logs in to PostgreSQL for each request, and answers with its user.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders, pod.boostport.com/vault-approle: shop.default}
      annotations: {pod.boostport.com/vault-on-change: restart}
    spec:
      containers:
        - name: app
          image: localhost/kubernetes-vault/debian-servers:test
          command: [sh, -c, "trap exit TERM; busybox httpd -f -p 8080 -h /site & wait"]
          env:
            - {name: PGUSER, value: "vault:database/creds/short#username"}
            - {name: PGPASSWORD, value: "vault:database/creds/short#password"}
          ports: [{containerPort: 8080}]
          # Not a readiness probe, which would hide a pod with expired credentials from the client.
          startupProbe: {httpGet: {path: /cgi-bin/user, port: 8080}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 60}
          # Any rolling restart needs this, until all clients know that the pod is leaving.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          volumeMounts: [{name: script, mountPath: /site/cgi-bin}]
      volumes:
        - {name: script, configMap: {name: orders, defaultMode: 0555}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders
data:
  user: |
    #!/bin/sh
    printf 'Content-Type: text/plain\r\n\r\n'
    psql --host=postgres.vault.svc.cluster.local --tuples-only --no-align --command='SELECT current_user' postgres 2>&1
---
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector: {app: orders}
  ports: [{port: 8080}]
