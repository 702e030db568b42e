{{- $values := .Values.injection -}}
{{- $action := $values.labelRemoval -}}
{{- $validation := ($values.validation).enabled -}}
{{- if kindIs "invalid" $validation }}{{ $validation = $values.enabled }}{{ end -}}
{{- $hasValidatingPolicy := or $validation .Values.serviceAccountLogin.enabled -}}

{{- /* Only `refuse` adds a validating policy to an installation that has none. */ -}}
{{- if or (eq $action "refuse") (and (eq $action "warn") $hasValidatingPolicy) -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "label-removal"
  "files" (list "policies/label-removal.yaml")
  "binding" (dict "validationActions" (list (eq $action "refuse" | ternary "Deny" "Warn")))
  "settings" dict) -}}
{{- end }}

{{- if and $hasValidatingPolicy (eq $values.missingLabel "warn") -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "missing-label"
  "files" (list "policies/missing-label.yaml")
  "binding" (dict "validationActions" (list "Warn"))
  "settings" dict) -}}
{{- include "kubernetes-vault.noEffectPolicy" (dict "root" . "hasApproles" (or $values.enabled $validation)) -}}
{{- end }}
