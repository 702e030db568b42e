#   kubectl apply -k deploy/monitoring-tls
#
# For production and external-ca: metrics are scraped over https. Needs the Prometheus operator's CRDs, and a Secret
# `{{ tls_secret }}` in {{ namespace }} with `ca.crt`, `tls.crt` and `tls.key` of Prometheus.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../monitoring]
patches:
  - path: service-monitor.yaml
