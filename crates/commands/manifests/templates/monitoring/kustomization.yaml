#   kubectl apply -k deploy/monitoring
#
# A ServiceMonitor, alerts and a dashboard. Needs the Prometheus operator's CRDs. rules.yaml and rules-test.yaml are for
# Prometheus without the operator, and are not applied.
{% if tls_secret %}
# Also needs a Secret `{{ tls_secret }}` in {{ namespace }} with `ca.crt`, `tls.crt` and `tls.key` of Prometheus.
{% endif %}
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: {{ namespace }}
resources: [service-monitor.yaml, prometheus-rule.yaml]
configMapGenerator:
  - name: kubernetes-vault-dashboard
    files: [kubernetes-vault.json=dashboard.json]
    options:
      labels:
        grafana_dashboard: "1"
      disableNameSuffixHash: true
