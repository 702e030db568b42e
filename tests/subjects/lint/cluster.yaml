# The objects of cluster.rs. No workload has a pod.
apiVersion: v1
kind: Namespace
metadata: {name: before-upgrade}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: default, namespace: before-upgrade}
---
apiVersion: v1
kind: Secret
metadata: {name: from-helm, namespace: before-upgrade, labels: {app.kubernetes.io/managed-by: Helm}}
stringData: {password: "vault:secret/a#k", other: CANARY}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: in-argument, namespace: before-upgrade}
spec:
  replicas: 0
  selector: {matchLabels: {app: in-argument}}
  template:
    metadata: {labels: {app: in-argument, pod.boostport.com/vault-approle: a}}
    spec:
      containers: [{name: app, image: busybox, args: ["--password=${vault:secret/a#k}"]}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: needs-values, namespace: before-upgrade}
spec:
  schedule: "0 0 * * *"
  suspend: true
  jobTemplate:
    spec:
      template:
        metadata: {labels: {pod.boostport.com/vault-approle: a}}
        spec:
          restartPolicy: Never
          containers:
            - {name: app, image: busybox, env: [{name: DSN, value: "host=db password=${vault:secret/a#k}"}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: depends-on-values, namespace: before-upgrade}
spec:
  replicas: 0
  selector: {matchLabels: {app: depends-on-values}}
  template:
    metadata:
      labels: {app: depends-on-values, pod.boostport.com/vault-approle: a}
      annotations: {pod.boostport.com/vault-secret-files: .env=secret/a format=env}
    spec:
      containers: [{name: app, image: busybox, env: [{name: URL, value: "amqp://app:${vault:secret/a#k}@queue"}]}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: of-bank-vaults, namespace: before-upgrade}
spec:
  replicas: 0
  selector: {matchLabels: {app: of-bank-vaults}}
  template:
    metadata: {labels: {app: of-bank-vaults}, annotations: {vault.security.banzaicloud.io/vault-role: a}}
    spec:
      containers: [{name: app, image: busybox, env: [{name: A, value: "vault:secret/data/a#k"}]}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: with-invalid-option, namespace: before-upgrade}
spec:
  replicas: 0
  selector: {matchLabels: {app: with-invalid-option}}
  template:
    metadata:
      labels: {app: with-invalid-option, pod.boostport.com/vault-approle: a}
      annotations: {pod.boostport.com/vault-unresolved-references: warn}
    spec:
      containers: [{name: app, image: busybox}]
---
# Its init container leaves a warning, as ours does after a restart in place that has missed an edit.
apiVersion: v1
kind: Pod
metadata:
  name: warned
  namespace: before-upgrade
  annotations: {pod.boostport.com/vault-login-container: init}
spec:
  terminationGracePeriodSeconds: 0
  initContainers:
    - name: init
      image: busybox
      command: [sh, -c, "echo edit-not-applied=secret/db > /dev/termination-log"]
      env: [{name: SECRET_FILES, value: "a=secret/a#k"}]
  containers: [{name: app, image: busybox, command: [sleep, "3600"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: of-others, namespace: before-upgrade}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - {name: app, image: busybox, command: [sleep, "3600"], envFrom: [{secretRef: {name: absent, optional: true}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: pull, namespace: before-upgrade}
type: kubernetes.io/dockerconfigjson
stringData: {.dockerconfigjson: '{"auths": {"a": {"password": "${vault:secret/a#k}"}}}'}
---
apiVersion: v1
kind: Secret
metadata: {name: tls, namespace: before-upgrade}
type: kubernetes.io/tls
stringData: {tls.crt: a, tls.key: "vault:secret/a#k"}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: with-tls, namespace: before-upgrade}
spec:
  tls: [{secretName: tls}]
  defaultBackend: {service: {name: web, port: {number: 80}}}
