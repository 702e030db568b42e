# The single pods of restarts.sh, which replaces LOGIN.
apiVersion: v1
kind: ConfigMap
metadata:
  name: web
data:
  config: text ${vault:secret/restarts/default#password}
---
apiVersion: v1
kind: Pod
metadata:
  name: web
  labels: {app: single, LOGIN}
  annotations:
    pod.boostport.com/vault-resolve: configmap/web
    pod.boostport.com/vault-readiness: "true"
    pod.boostport.com/vault-refresh: at-the-start
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: app
      image: busybox:1.37
      command: [sh, -c, "until rm /exit 2>/dev/null; do sleep 1; done"]
      env: [{name: USER, value: "vault:database/creds/web#username"}]
      volumeMounts: [{name: config, mountPath: /config}]
  volumes:
    - {name: config, configMap: {name: web}}
---
# It ignores SIGTERM, like a worker that finishes a long job.
apiVersion: v1
kind: Pod
metadata:
  name: worker
  labels: {app: single, LOGIN}
  annotations:
    pod.boostport.com/vault-on-change: restart-containers
    pod.boostport.com/vault-refresh-interval: 2s
spec:
  terminationGracePeriodSeconds: 600
  containers:
    - name: app
      image: busybox:1.37
      command: [sh, -c, "until rm /exit 2>/dev/null; do sleep 1; done"]
      env: [{name: PASSWORD, value: "vault:secret/restarts/default#password"}]
---
# Its image has no link from /var/run to /run.
apiVersion: v1
kind: Pod
metadata:
  name: run-secrets
  labels: {LOGIN}
  annotations:
    pod.boostport.com/vault-secret-files: password=secret/restarts/default#password
    pod.boostport.com/vault-secrets-path: /run/secrets
spec:
  restartPolicy: Never
  containers:
    - {name: app, image: "localhost/kubernetes-vault/debian-servers:test", command: [cat, /run/secrets/password]}
---
apiVersion: v1
kind: Pod
metadata:
  name: own-token
  labels: {LOGIN}
spec:
  restartPolicy: Never
  containers:
    - name: app
      image: busybox:1.37
      command: [sh, -ec, "echo written >/credentials/token; cat /credentials/token"]
      securityContext: {runAsUser: 4711}
      volumeMounts: [{name: vault-credentials, mountPath: /credentials}]
---
# The application shares its processes, so that the test can kill the sidecar.
apiVersion: v1
kind: Pod
metadata:
  name: own-token-with-keep
  labels: {LOGIN}
  annotations:
    pod.boostport.com/vault-keep: "true"
spec:
  shareProcessNamespace: true
  terminationGracePeriodSeconds: 1
  containers:
    - name: app
      image: busybox:1.37
      command: [sh, -ec, "echo written >/credentials/token; stat -c %a /credentials; sleep 3600"]
      securityContext: {runAsUser: 4711}
      volumeMounts: [{name: vault-credentials, mountPath: /credentials}]
    - name: root
      image: busybox:1.37
      command: [sleep, "3600"]
---
apiVersion: v1
kind: Pod
metadata:
  name: rotated
  labels: {app: rotated, LOGIN}
  annotations:
    pod.boostport.com/vault-on-change: restart-containers
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: app
      image: busybox:1.37
      command: [sleep, "3600"]
      env:
        - {name: PASSWORD, value: "vault:secret/restarts/default/rotated#password"}
---
apiVersion: v1
kind: Pod
metadata:
  name: mounted
  labels: {app: mounted, LOGIN}
  annotations:
    pod.boostport.com/vault-keep: "true"
    pod.boostport.com/vault-secret-files: password=secret/restarts/default/rotated#password
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: app
      image: busybox:1.37
      command: [sh, -c, "until test -e /exit; do sleep 1; done"]
      volumeMounts: [{name: vault-secrets, mountPath: /password, subPath: password}]
