{{- $values := .Values.injection -}}

{{- if include "kubernetes-vault.injects" . -}}
{{- include "kubernetes-vault.mutatingPolicy" (dict
  "root" .
  "name" "injection"
  "login" "injection/mutating/0-login.yaml"
  "templates" (and (include "kubernetes-vault.validates" .) (dict "name" "templates" "label" "vault-approle" "marker" "vault-init-container"))
  "settings" (dict
    "calls" (.Values.calls.enabled | default false)
    "env" ($values.env | default list)
    "roleIdConfigMap" $values.roleIdConfigMap)) -}}
{{- end -}}

{{- if include "kubernetes-vault.validates" . -}}
{{- include "kubernetes-vault.needsValidatingPolicies" (list . "injection.validation.enabled") -}}
{{- include "kubernetes-vault.validatingPolicy" (dict
  "root" . "name" "validation" "label" "vault-approle" "marker" "vault-init-container") -}}
{{- end }}
