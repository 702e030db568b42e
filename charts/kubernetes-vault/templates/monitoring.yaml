{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "labels" .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  endpoints:
    - port: metrics
      {{- with .Values.serviceMonitor.tlsSecret }}
      scheme: https
      tlsConfig:
        # The name in the certificate of each replica: the Service's.
        serverName: {{ $.Values.fullnameOverride }}
        ca: { secret: { name: {{ . }}, key: ca.crt } }
        cert: { secret: { name: {{ . }}, key: tls.crt } }
        keySecret: { name: {{ . }}, key: tls.key }
      {{- end }}
      # The dashboard names replicas by their pods.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "labels" .Values.prometheusRule.labels) | nindent 2 }}
spec:
  {{- .Files.Get "monitoring/rules.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- if .Values.grafanaDashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "name" (printf "%s-dashboard" .Values.fullnameOverride) "labels" .Values.grafanaDashboard.labels) | nindent 2 }}
data:
  # Grafana's sidecar writes the keys of all ConfigMaps into one directory.
  kubernetes-vault.json: {{ .Files.Get "monitoring/dashboard.json" | toJson }}
{{- end }}
