# The objects of restarts.sh, which replaces LOGIN.
apiVersion: v1
kind: Pod
metadata:
  name: database
spec:
  # Vault runs outside of the cluster.
  hostNetwork: true
  terminationGracePeriodSeconds: 1
  containers:
    - name: postgresql
      image: localhost/kubernetes-vault/debian-servers:test
      command:
        - sh
        - -ec
        - |
          echo password-of-admin >/data/password
          initdb --no-sync --no-locale --auth=scram-sha-256 --username=postgres --pwfile=/data/password
          echo 'CREATE ROLE app LOGIN; CREATE ROLE reports LOGIN' | postgres --single postgres
          echo 'host all all all scram-sha-256' >"$PGDATA/pg_hba.conf"
          exec postgres -h '*' --unix_socket_directories= --fsync=off
      securityContext: {runAsUser: 1001, runAsGroup: 1001}
      env:
        - {name: PGDATA, value: /data/postgresql}
      readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
      volumeMounts:
        - {name: data, mountPath: /data}
  volumes:
    - {name: data, emptyDir: {}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: client
spec:
  # Until Vault has the static role.
  replicas: 0
  selector:
    matchLabels: {app: client}
  template:
    metadata:
      labels: {app: client, LOGIN}
      annotations:
        pod.boostport.com/vault-on-change: restart-containers
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: app
          image: localhost/kubernetes-vault/debian-servers:test
          command: [cat]
          stdin: true
          env:
            - {name: PGHOST, valueFrom: {configMapKeyRef: {name: database, key: host}}}
            - {name: PGPASSWORD, value: "vault:database/static-creds/app#password"}
          readinessProbe:
            exec: {command: [psql, --no-password, --username=app, --command=SELECT 1, postgres]}
            periodSeconds: 2
            timeoutSeconds: 10
