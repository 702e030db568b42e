{# Only for printed output: kustomization.yaml generates the same ConfigMap from a file. #}
# Grafana's sidecar loads ConfigMaps with this label.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubernetes-vault-dashboard
  namespace: {{ namespace }}
  labels:
    grafana_dashboard: "1"
data:
  {# Grafana's sidecar writes the keys of all ConfigMaps into one directory, so the key must be unique. #}
  kubernetes-vault.json: |
    {{ dashboard_json | indent(4) }}
