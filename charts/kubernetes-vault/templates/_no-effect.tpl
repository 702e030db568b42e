{{/* The policy that warns of a label or annotation without an effect. From `root` and `hasApproles`. */}}
{{- define "kubernetes-vault.noEffectPolicy" -}}
{{- $file := "policies/no-effect.yaml" -}}
{{- $rules := (.root.Files.Get $file | fromYaml).matchConstraints.resourceRules -}}

{{- $off := list -}}
{{- if not .hasApproles }}{{ $off = append $off "vault-approle" }}{{ end -}}
{{- if not .root.Values.serviceAccountLogin.enabled }}{{ $off = append $off "vault-role" }}{{ end -}}

{{- /* A selector has no "or", so each label has its own binding. The first rule is that for pods. */ -}}
{{- $bindings := dict -}}
{{- range list "vault-approle" "vault-role" -}}
{{- $selector := dict "matchExpressions" (list (dict "key" (print "pod.boostport.com/" .) "operator" "Exists")) -}}
{{- $match := dict "matchPolicy" "Equivalent" "namespaceSelector" dict "objectSelector" $selector "resourceRules" (list (first $rules)) -}}
{{- $_ := set $bindings (print "-" .) (dict "validationActions" (list "Warn") "matchResources" $match) -}}
{{- end -}}
{{- $workloads := dict "matchPolicy" "Equivalent" "namespaceSelector" dict "objectSelector" dict "resourceRules" (rest $rules) -}}

{{- include "kubernetes-vault.policy" (dict
  "root" .root
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "no-effect"
  "files" (list $file "policies/proxy-variables.yaml")
  "binding" (dict "validationActions" (list "Warn") "matchResources" $workloads)
  "moreBindings" $bindings
  "settings" (dict "loginsOff" $off "loginsOfOthers" (.root.Values.injection.loginsOfOthers | default list))) -}}
{{- end }}
