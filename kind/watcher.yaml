# For watcher.sh.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: watched
spec:
  replicas: 2
  selector:
    matchLabels: {app: watched}
  template:
    metadata:
      labels: {app: watched, pod.boostport.com/vault-approle: shop.web}
      annotations: {pod.boostport.com/vault-on-change: restart}
    spec:
      containers:
        - name: app
          image: busybox:1.37
          command: [sh, -c, 'trap exit TERM; echo "$PASSWORD"; sleep 3600 & wait']
          env:
            - {name: PASSWORD, value: "vault:secret/shop/web#password"}
