# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
#   kubectl apply -k deploy/monitoring
#
# A ServiceMonitor, alerts and a dashboard. Needs the Prometheus operator's CRDs. rules.yaml and rules-test.yaml are for
# Prometheus without the operator, and are not applied.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: kubernetes-vault
resources: [service-monitor.yaml, prometheus-rule.yaml]
configMapGenerator:
  - name: kubernetes-vault-dashboard
    files: [kubernetes-vault.json=dashboard.json]
    options:
      labels:
        grafana_dashboard: "1"
      disableNameSuffixHash: true
