{{- if .Values.watcher.enabled }}
{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" . "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kubernetes-vault.watcher.selector" . | nindent 6 }}
  {{- with $monitor.targetLabels }}
  targetLabels:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  endpoints:
    - port: metrics
      # The label `namespace` is that of the workload, and not that of the watcher.
      honorLabels: true
      {{- include "kubernetes-vault.scrapeOptions" . | nindent 6 }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" . "labels" .Values.prometheusRule.labels) | nindent 2 }}
spec:
  {{- include "kubernetes-vault.rules" (list . "monitoring/watcher-rules.yaml") | nindent 2 }}
{{- end }}
{{- end }}
