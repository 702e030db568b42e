# Each replica has its own metrics endpoint, so Prometheus scrapes all pods behind the headless Service. If your
# Prometheus selects monitors by a label, such as release, add it in an overlay.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kubernetes-vault
  endpoints:
    - port: metrics
      {% if tls_secret %}
      scheme: https
      # Prometheus' own certificate, its key, and the CA of the metrics endpoint, in one Secret.
      tlsConfig:
        # The name in the certificate of each replica: the Service's.
        serverName: kubernetes-vault
        ca:
          secret:
            name: {{ tls_secret }}
            key: ca.crt
        cert:
          secret:
            name: {{ tls_secret }}
            key: tls.crt
        keySecret:
          name: {{ tls_secret }}
          key: tls.key
      {% endif %}
      # The dashboard names replicas by their pods.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
