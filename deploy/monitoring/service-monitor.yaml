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
      # The dashboard names replicas by their pods.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
