# Vault and PostgreSQL in the mesh. installation.sh names Vault's image.
apiVersion: v1
kind: Pod
metadata:
  name: vault
  labels: {app: vault}
spec:
  containers:
    - name: vault
      image: VAULT_IMAGE
      args: [server, -dev, -dev-no-store-token, -dev-root-token-id=root, "-dev-listen-address=0.0.0.0:8200"]
      ports: [{containerPort: 8200}]
      securityContext: {capabilities: {add: [IPC_LOCK]}}
      startupProbe: {httpGet: {path: /v1/sys/health, port: 8200}, periodSeconds: 1, failureThreshold: 120}
---
apiVersion: v1
kind: Service
metadata:
  name: vault
spec:
  selector: {app: vault}
  ports: [{port: 8200}]
---
apiVersion: v1
kind: Pod
metadata:
  name: postgres
  labels: {app: postgres}
spec:
  containers:
    - name: postgres
      image: localhost/kubernetes-vault/debian-servers:test
      env: [{name: POSTGRES_PASSWORD, value: password-of-admin}]
      ports: [{containerPort: 5432}]
      startupProbe: {exec: {command: [pg_isready, --host=127.0.0.1]}, periodSeconds: 1, failureThreshold: 120}
---
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  selector: {app: postgres}
  ports: [{port: 5432}]
