# The alerts of rules.yaml, which has the reasons for their thresholds. docs/runbooks.md says what to do. runbook_url is
# a path in this repository: prefix it with the address at which your operators read it.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
  labels:
    app.kubernetes.io/name: kubernetes-vault
spec:
  {{ rules_yaml | indent(2) }}
