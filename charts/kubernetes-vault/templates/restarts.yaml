{{- /* rbac.yaml has the permission that this policy limits. */ -}}
{{- if .Values.restarts.enabled -}}
{{- include "kubernetes-vault.needsValidatingPolicies" (list . "restarts.enabled") -}}
{{- $user := printf "system:serviceaccount:%s:%s" .Release.Namespace (include "kubernetes-vault.account" .) -}}
{{- $condition := dict "name" "is-the-controller" "expression" (printf "request.userInfo.username == %+q" $user) -}}
{{- range $name := compact (list "restarts" (and .Values.restarts.rollouts "rollout-restarts")) -}}
{{- include "kubernetes-vault.policy" (dict
  "root" $
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" $name
  "files" (list (printf "policies/%s.yaml" $name))
  "overrides" (dict "matchConditions" (list $condition))
  "binding" (dict "validationActions" (list "Deny"))
  "settings" dict) -}}
{{- end -}}
{{- end }}
