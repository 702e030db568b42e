# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# Each replica has its own metrics endpoint, so Prometheus scrapes all pods behind the headless Service. If your
# Prometheus selects monitors by a label, such as release, add it in an overlay.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: kubernetes-vault
  namespace: kubernetes-vault
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  endpoints:
    - port: metrics
      scheme: https
      # Prometheus' own certificate, its key, and the CA of the metrics endpoint, in one Secret.
      tlsConfig:
        # The name in the certificate of each replica: the Service's.
        serverName: kubernetes-vault
        ca:
          secret:
            name: kubernetes-vault-scraper
            key: ca.crt
        cert:
          secret:
            name: kubernetes-vault-scraper
            key: tls.crt
        keySecret:
          name: kubernetes-vault-scraper
          key: tls.key
      # The dashboard names replicas by their pods.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
