# The objects of charts.sh. They have the shapes of popular charts, and Debian's programs.
apiVersion: v1
kind: Secret
metadata:
  name: db-postgresql
stringData:
  postgres-password: vault:secret/shop/charts#password
  url: postgres://postgres:${vault:secret/shop/charts#password encode=url}@127.0.0.1/postgres
  quoted: it's not a reference
  empty: ""
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db-postgresql
spec:
  selector:
    matchLabels: {app: postgresql}
  template:
    metadata:
      labels: {app: postgresql, pod.boostport.com/vault-approle: shop.charts}
      annotations:
        pod.boostport.com/vault-resolve: secret/db-postgresql
        pod.boostport.com/vault-secret-env: |
          postgresql/REPLACED=secret/shop/charts#token
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {fsGroup: 1001}
      containers:
        - name: postgresql
          image: localhost/kubernetes-vault/debian-servers:test
          command:
            - sh
            - -ec
            - |
              initdb --no-sync --no-locale --auth=scram-sha-256 --username=postgres --pwfile="$POSTGRES_PASSWORD_FILE"
              exec postgres --unix_socket_directories= --fsync=off
          securityContext: {runAsUser: 1001, runAsGroup: 1001, readOnlyRootFilesystem: true}
          env:
            - {name: PGDATA, value: /data/postgresql}
            - {name: POSTGRES_PASSWORD_FILE, value: /secrets/postgres-password}
            - {name: URL, valueFrom: {secretKeyRef: {name: db-postgresql, key: url}}}
            - {name: QUOTED, valueFrom: {secretKeyRef: {name: db-postgresql, key: quoted}}}
            - {name: EMPTY, valueFrom: {secretKeyRef: {name: db-postgresql, key: empty}}}
            - {name: MISSING, valueFrom: {secretKeyRef: {name: db-postgresql, key: missing, optional: true}}}
            - {name: REPLACED, valueFrom: {secretKeyRef: {name: db-postgresql, key: quoted}}}
            - {name: JOINED, value: "$(QUOTED): ${vault:secret/shop/charts#token} $${vault:secret/shop/charts#token}"}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: password, mountPath: /secrets}
      volumes:
        - {name: data, emptyDir: {}}
        - name: password
          secret:
            secretName: db-postgresql
            defaultMode: 0400
            items: [{key: postgres-password, path: postgres-password}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: web
data:
  nginx.conf: |
    daemon off;
    master_process off;
    user root;
    pid /run/nginx.pid;
    events {}
    http {
      access_log off;
      server {
        listen 127.0.0.1:8080;
        location / {
          return 200 "${vault:secret/shop/charts#token encode=json} $uri";
        }
      }
    }
  private: vault:secret/shop/charts#token
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
spec:
  selector:
    matchLabels: {app: nginx}
  template:
    metadata:
      labels: {app: nginx, pod.boostport.com/vault-approle: shop.charts}
      annotations:
        pod.boostport.com/vault-resolve: configmap/web
        pod.boostport.com/vault-keep: "true"
        pod.boostport.com/vault-refresh-interval: 1s
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        # Without capabilities, root can read only the files that it owns.
        - name: nginx
          image: localhost/kubernetes-vault/debian-servers:test
          command: [nginx, -e, stderr, -c, /etc/nginx/nginx.conf]
          securityContext: {capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/nginx/nginx.conf, subPath: nginx.conf}
            - {name: config, mountPath: /config}
        - name: client
          image: busybox:1.37
          command: [sleep, "3600"]
          securityContext: {runAsUser: 4711}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes:
        - name: config
          configMap:
            name: web
            items: [{key: nginx.conf, path: nginx.conf}, {key: private, path: keys/private, mode: 0400}]
---
# It reads a reference that it has not named, from a file that only root can read.
apiVersion: v1
kind: Pod
metadata:
  name: unnamed
  labels: {pod.boostport.com/vault-approle: shop.charts}
spec:
  restartPolicy: Never
  containers:
    - name: app
      image: busybox:1.37
      command: [cat, /secrets/postgres-password]
      volumeMounts: [{name: password, mountPath: /secrets}]
  volumes:
    - {name: password, secret: {secretName: db-postgresql, defaultMode: 0400}}
