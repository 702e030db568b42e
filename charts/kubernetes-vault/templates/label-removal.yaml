{{- $values := .Values.injection | default dict -}}
{{- $action := $values.labelRemoval | default "warn" -}}
{{- $validation := ($values.validation).enabled -}}
{{- if kindIs "invalid" $validation }}{{ $validation = $values.enabled }}{{ end -}}

{{- /* Only `refuse` adds a validating policy to an installation that has none. */ -}}
{{- if or (eq $action "refuse") (and (eq $action "warn") (or $validation (.Values.serviceAccountLogin).enabled)) -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "label-removal"
  "files" (list "policies/label-removal.yaml")
  "binding" (dict "validationActions" (list (eq $action "refuse" | ternary "Deny" "Warn")))
  "settings" dict) -}}
{{- end }}
