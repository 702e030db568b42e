# One pod starts so slowly that the other's probe would fail during the rollout.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: queue
spec:
  replicas: 2
  selector:
    matchLabels: {app: queue}
  template:
    metadata:
      labels: {app: queue, pod.boostport.com/vault-approle: restarts.default}
      annotations:
        pod.boostport.com/vault-on-change: restart
        pod.boostport.com/vault-readiness: "true"
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: app
          image: busybox:1.37
          command: [sleep, "3600"]
          env:
            - {name: PGUSER, value: "vault:database/creds/web#username"}
          readinessProbe: {exec: {command: ["true"]}, initialDelaySeconds: 20, periodSeconds: 2}
