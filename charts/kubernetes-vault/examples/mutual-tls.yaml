# nginx and a client verify each other with certificates from Vault: docs/application-certificates.md.
apiVersion: v1
kind: ConfigMap
metadata: {name: server, namespace: shop}
data:
  default.conf: |
    server {
      listen 8443 ssl;
      ssl_certificate /vault/secrets/tls/tls.crt;
      ssl_certificate_key /vault/secrets/tls/tls.key;
      ssl_client_certificate /vault/secrets/roots.crt;
      ssl_verify_client on;
      location / { return 200 "Hello, $ssl_client_s_dn\n"; }
    }
---
apiVersion: v1
kind: Service
metadata: {name: server, namespace: shop}
spec:
  selector: {app: server}
  ports: [{port: 8443}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: server, namespace: shop, labels: {example: mutual-tls}}
spec:
  selector: {matchLabels: {app: server}}
  template:
    metadata:
      labels: {app: server, example: mutual-tls, pod.boostport.com/vault-approle: shop.server}
      annotations:
        pod.boostport.com/vault-on-change: restart
        pod.boostport.com/vault-secret-files: |
          tls/=pki/issue/server?common_name=server.shop.svc format=tls mode=0440
          roots.crt=secret/shop/trust#roots
    spec:
      securityContext: {fsGroup: 101}
      containers:
        - name: app
          image: nginxinc/nginx-unprivileged:1.28
          readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 1}
          # The Service needs a moment to stop sending connections here.
          lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}
          volumeMounts: [{name: config, mountPath: /etc/nginx/conf.d}]
      volumes: [{name: config, configMap: {name: server}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: client, namespace: shop, labels: {example: mutual-tls}}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata:
      labels: {app: client, example: mutual-tls, pod.boostport.com/vault-approle: shop.client}
      annotations:
        pod.boostport.com/vault-on-change: restart
        pod.boostport.com/vault-secret-files: |
          tls/=pki/issue/client?common_name=client.shop.svc format=tls mode=0440
          roots.crt=secret/shop/trust#roots
    spec:
      securityContext: {fsGroup: 101}
      containers:
        - name: app
          image: curlimages/curl:8.16.0
          command:
            - sh
            - -c
            - |
              trap exit TERM
              cd /vault/secrets
              while sleep 1; do
                curl -fsS --cert tls/tls.crt --key tls/tls.key --cacert roots.crt https://server.shop.svc:8443 && touch /tmp/connected
              done
          readinessProbe: {exec: {command: [cat, /tmp/connected]}, periodSeconds: 1}
