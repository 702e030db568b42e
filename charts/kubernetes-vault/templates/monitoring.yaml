{{- if include "kubernetes-vault.hasController" . }}
{{- $monitor := .Values.serviceMonitor }}
{{- $scraperSecret := include "kubernetes-vault.scraperSecret" . }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  {{- with $monitor.targetLabels }}
  targetLabels:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  endpoints:
    - port: metrics
      {{- with $scraperSecret }}
      scheme: https
      tlsConfig:
        # The name in the certificate of each replica: the Service's.
        serverName: {{ $.Values.fullnameOverride }}
        ca: { secret: { name: {{ $monitor.caSecret | default . | quote }}, key: ca.crt } }
        cert: { secret: { name: {{ quote . }}, key: tls.crt } }
        keySecret: { name: {{ quote . }}, key: tls.key }
      {{- end }}
      {{- include "kubernetes-vault.scrapeOptions" . | nindent 6 }}
{{- end }}
{{- if $monitor.certManager.enabled }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "name" (printf "%s-scraper" .Values.fullnameOverride)) | nindent 2 }}
spec:
  secretName: {{ quote $scraperSecret }}
  issuerRef:
    {{- toYaml $monitor.certManager.issuerRef | nindent 4 }}
  {{- with $monitor.certManager.duration }}
  duration: {{ . }}
  {{- end }}
  # The only name and key type that the installation's PKI role `prometheus` allows.
  commonName: prometheus
  privateKey:
    algorithm: RSA
    size: 2048
    rotationPolicy: Always
  usages: [digital signature, key encipherment, client auth]
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "labels" .Values.prometheusRule.labels) | nindent 2 }}
spec:
  {{- include "kubernetes-vault.rules" (list . "monitoring/rules.yaml") | nindent 2 }}
{{- end }}
{{- end }}
{{- if and .Values.grafanaDashboard.enabled (or (include "kubernetes-vault.hasController" .) .Values.watcher.enabled) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "name" (printf "%s-dashboard" .Values.fullnameOverride) "labels" .Values.grafanaDashboard.labels) | nindent 2 }}
data:
  # Grafana's sidecar writes the keys of all ConfigMaps into one directory.
  kubernetes-vault.json: {{ .Files.Get "monitoring/dashboard.json" | toJson }}
{{- end }}
