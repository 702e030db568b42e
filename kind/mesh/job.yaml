# It must complete although it has a proxy, and its sidecar must revoke its user.
apiVersion: batch/v1
kind: Job
metadata:
  name: migration
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {pod.boostport.com/vault-approle: shop.default}
      annotations: {pod.boostport.com/vault-keep: "true"}
    spec:
      restartPolicy: Never
      containers:
        - name: app
          image: localhost/kubernetes-vault/debian-servers:test
          command: [psql, --host=postgres.vault.svc, --command=SELECT current_user, postgres]
          env:
            - {name: PGUSER, value: "vault:database/creds/long#username"}
            - {name: PGPASSWORD, value: "vault:database/creds/long#password"}
