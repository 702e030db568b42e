{{- $login := .Values.serviceAccountLogin | default dict -}}
{{- if or (.Values.injection).enabled (and $login.enabled (ne (toString $login.injection) "false")) -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "MutatingAdmissionPolicy"
  "version" (include "kubernetes-vault.injectionVersion" .)
  "name" "restore"
  "files" (list "policies/restore.yaml")
  "binding" dict
  "settings" dict) -}}
{{- end }}
