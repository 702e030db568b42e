# For secrets.sh. None of these pods has our label.
apiVersion: v1
kind: ConfigMap
metadata:
  name: nginx
data:
  # With a variable in its path, nginx reads the certificate for each connection.
  nginx.conf: |
    daemon off;
    user root root;
    pid /tmp/nginx.pid;
    events {}
    http {
      access_log off;
      map $host $directory { default /tls; }
      server {
        listen 8443 ssl;
        ssl_certificate $directory/tls.crt;
        ssl_certificate_key $directory/tls.key;
      }
    }
---
apiVersion: v1
kind: Pod
metadata:
  name: nginx
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: nginx
      image: localhost/kubernetes-vault/debian-servers:test
      command: [nginx, -e, stderr, -c, /config/nginx.conf]
      readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 1}
      volumeMounts: [{name: config, mountPath: /config}, {name: tls, mountPath: /tls}]
  volumes:
    - {name: config, configMap: {name: nginx}}
    - {name: tls, secret: {secretName: web-tls}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 0
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
        - name: web
          image: busybox:1.37
          command: [sh, -c, 'trap exit TERM; echo "$PASSWORD"; sleep 3600 & wait']
          envFrom: [{secretRef: {name: web}}]
