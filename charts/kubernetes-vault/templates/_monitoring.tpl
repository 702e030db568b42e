{{/* The Secret with the certificate of Prometheus, or nothing. */}}
{{- define "kubernetes-vault.scraperSecret" -}}
{{- if .Values.serviceMonitor.tlsSecret -}}
{{- .Values.serviceMonitor.tlsSecret -}}
{{- else if .Values.serviceMonitor.certManager.enabled -}}
{{- .Values.fullnameOverride }}-scraper
{{- end -}}
{{- end }}

{{/* What the endpoints of both ServiceMonitors have. */}}
{{- define "kubernetes-vault.scrapeOptions" -}}
{{- $monitor := .Values.serviceMonitor -}}
# The dashboard names replicas by their pods.
relabelings:
  - sourceLabels: [__meta_kubernetes_pod_name]
    targetLabel: instance
  {{- with $monitor.relabelings }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with $monitor.metricRelabelings }}
metricRelabelings:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $monitor.interval }}
interval: {{ . }}
{{- end }}
{{- with $monitor.scrapeTimeout }}
scrapeTimeout: {{ . }}
{{- end }}
{{- end }}

{{/* The seconds of a duration such as 1m30s. */}}
{{- define "kubernetes-vault.seconds" -}}
{{- toDate "2006 -07" "1970 +00" | mustDateModify . | unixEpoch -}}
{{- end }}

{{- define "kubernetes-vault.checkServiceMonitor" -}}
{{- $monitor := .Values.serviceMonitor -}}
{{- $certManager := $monitor.certManager -}}
{{- if $monitor.enabled -}}
{{- $metrics := (include "kubernetes-vault.lowerConfig" . | fromJson).prometheus.tls | default dict -}}
{{- if not (or $metrics.certfile $metrics.vaultcertbackend) -}}
{{- range $key, $value := dict "tlsSecret" $monitor.tlsSecret "caSecret" $monitor.caSecret "certManager.enabled" $certManager.enabled -}}
{{- if $value -}}
{{- fail (printf "serviceMonitor.%s: metrics are served over http; remove this value, or set a certificate in config.prometheus.tls" $key) -}}
{{- end -}}
{{- end -}}
{{- else if not (include "kubernetes-vault.scraperSecret" .) -}}
{{- fail "serviceMonitor.tlsSecret is missing: metrics are served over https, so name the Secret with ca.crt, tls.crt and tls.key of Prometheus, or set serviceMonitor.certManager" -}}
{{- end -}}
{{- if and $certManager.enabled (not ($certManager.issuerRef).name) -}}
{{- fail "serviceMonitor.certManager.issuerRef.name is missing: name an issuer whose CA the metrics endpoint trusts; see docs/operations.md#the-certificate-of-prometheus" -}}
{{- end -}}
{{- /* The operator ignores such a ServiceMonitor, and says so only in its own log and Events. */ -}}
{{- if and $monitor.interval $monitor.scrapeTimeout -}}
{{- if gt (include "kubernetes-vault.seconds" $monitor.scrapeTimeout | int) (include "kubernetes-vault.seconds" $monitor.interval | int) -}}
{{- fail "serviceMonitor.scrapeTimeout is longer than serviceMonitor.interval: shorten it" -}}
{{- end -}}
{{- end -}}
{{- else if $certManager.enabled -}}
{{- fail "serviceMonitor.certManager has no effect: set serviceMonitor.enabled=true, or remove it" -}}
{{- end -}}
{{- end }}

{{/* From the root and a file of rules: its groups, with the changes that the values ask for. */}}
{{- define "kubernetes-vault.rules" -}}
{{- $root := first . -}}
{{- $values := $root.Values.prometheusRule -}}
{{- $disabled := $values.disabled | default dict -}}
{{- $groups := list -}}
{{- range $group := ($root.Files.Get (last .) | fromYaml).groups -}}
{{- $rules := list -}}
{{- range $rule := $group.rules -}}
{{- if $rule.record -}}
{{- $rules = append $rules $rule -}}
{{- continue -}}
{{- end -}}
{{- range $label, $value := $values.additionalRuleLabels -}}
{{- if hasKey $rule.labels $label -}}
{{- fail (printf "prometheusRule.additionalRuleLabels: %s already has the label %s; choose another name" $rule.alert $label) -}}
{{- end -}}
{{- $_ := set $rule.labels $label $value -}}
{{- end -}}
{{- with $values.runbookUrl -}}
{{- $_ := set $rule.annotations "runbook_url" (printf "%s/%s" (trimSuffix "/" .) $rule.annotations.runbook_url) -}}
{{- end -}}
{{- if not (get $disabled $rule.alert) -}}
{{- $rules = append $rules $rule -}}
{{- end -}}
{{- end -}}
{{- if $rules -}}
{{- $groups = append $groups (set $group "rules" $rules) -}}
{{- end -}}
{{- end -}}
{{- $names := list -}}
{{- range $file := list "monitoring/rules.yaml" "monitoring/watcher-rules.yaml" -}}
{{- range ($root.Files.Get $file | fromYaml).groups }}{{ range .rules }}{{ with .alert }}{{ $names = append $names . }}{{ end }}{{ end }}{{ end -}}
{{- end -}}
{{- range $name, $_ := $disabled -}}
{{- if not (has $name $names) -}}
{{- fail (printf "prometheusRule.disabled: there is no alert %s; the alerts are %s" $name (join ", " $names)) -}}
{{- end -}}
{{- end -}}
{{- dict "groups" $groups | toYaml -}}
{{- end }}
