{{- $login := include "kubernetes-vault.login" . | fromJson -}}
{{- if or (include "kubernetes-vault.injects" .) (and $login.enabled $login.injection) -}}
{{- /* A selector has no "or", so each label has its own binding. */ -}}
{{- $bindings := dict -}}
{{- range list "approle" "role" -}}
{{- $selector := dict "matchExpressions" (list (dict "key" (print "pod.boostport.com/vault-" .) "operator" "Exists")) -}}
{{- $_ := set $bindings . (dict "matchResources" (dict "matchPolicy" "Equivalent" "namespaceSelector" dict "objectSelector" $selector)) -}}
{{- end -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "MutatingAdmissionPolicy"
  "version" (include "kubernetes-vault.injectionVersion" .)
  "name" "restore"
  "files" (list "policies/restore.yaml")
  "binding" $bindings.approle
  "moreBindings" (dict "-vault-role" $bindings.role)
  "settings" dict) -}}
{{- end }}
