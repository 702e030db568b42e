# A Prometheus for ports.sh, which names the pod. Debian's build has no discovery for Kubernetes, so it asks DNS.
apiVersion: v1
kind: ConfigMap
metadata:
  name: prometheus
data:
  prometheus.yml: |
    global: {scrape_interval: 3s}
    scrape_configs:
      - job_name: controller
        scheme: https
        tls_config: {ca_file: /tls/ca.crt, cert_file: /tls/client.pem, key_file: /tls/client.pem, server_name: kubernetes-vault}
        dns_sd_configs: [{names: [kubernetes-vault.kubernetes-vault.svc.cluster.local.], type: A, port: 9090}]
      - job_name: watcher
        dns_sd_configs: [{names: [kubernetes-vault-watcher.kubernetes-vault.svc.cluster.local.], type: A, port: 9090}]
---
apiVersion: v1
kind: Pod
metadata:
  name: NAME
spec:
  containers:
    - name: NAME
      image: localhost/kubernetes-vault/debian-servers:test
      command: [prometheus, --config.file=/config/prometheus.yml, --storage.tsdb.path=/tmp/data]
      volumeMounts: [{name: config, mountPath: /config}, {name: tls, mountPath: /tls}]
  volumes:
    - {name: config, configMap: {name: prometheus}}
    - {name: tls, secret: {secretName: scraper}}
