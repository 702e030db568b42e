{{- $values := .Values.injection -}}
{{- $validation := ($values.validation).enabled -}}
{{- if kindIs "invalid" $validation }}{{ $validation = $values.enabled }}{{ end -}}

{{- if $values.enabled -}}
{{- if not (include "kubernetes-vault.hasIdentity" .) -}}
{{- fail "injection.enabled: labelled pods authenticate the controller, which has no certificate without vault.token; set config.raft.secrets or config.raft.tls" -}}
{{- end -}}
{{- include "kubernetes-vault.mutatingPolicy" (dict
  "root" .
  "name" "injection"
  "login" "injection/mutating/0-login.yaml"
  "settings" (dict
    "calls" (.Values.calls.enabled | default false)
    "env" ($values.env | default list)
    "roleIdConfigMap" $values.roleIdConfigMap
    "validation" $validation)) -}}
{{- end -}}

{{- if $validation -}}
{{- include "kubernetes-vault.needsValidatingPolicies" (list . "injection.validation.enabled") -}}
{{- include "kubernetes-vault.validatingPolicy" (dict
  "root" . "name" "validation" "label" "vault-approle" "marker" "vault-init-container") -}}
{{- end }}
