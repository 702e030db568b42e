{{/* The policy that warns of a label or annotation without an effect. From `root` and `hasApproles`. */}}
{{- define "kubernetes-vault.noEffectPolicy" -}}
{{- $file := "policies/no-effect.yaml" -}}
{{- $rules := (.root.Files.Get $file | fromYaml).matchConstraints.resourceRules -}}

{{- $off := list -}}
{{- if not .hasApproles }}{{ $off = append $off "vault-approle" }}{{ end -}}
{{- if not (.root.Values.serviceAccountLogin).enabled }}{{ $off = append $off "vault-role" }}{{ end -}}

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
  "files" (list $file)
  "binding" (dict "validationActions" (list "Warn") "matchResources" $workloads)
  "moreBindings" $bindings
  "settings" (dict
    "loginsOff" $off
    "loginsOfOthers" (include "kubernetes-vault.loginsOfOthers" (dict "root" .root "labels" $off) | fromJsonArray))) -}}
{{- end }}

{{/* Those of `labels` for which another installation has a mutating policy, as JSON. Without a cluster, Helm finds none. */}}
{{- define "kubernetes-vault.loginsOfOthers" -}}
{{- $own := printf "%s-%s" .root.Release.Namespace .root.Values.fullnameOverride -}}
{{- $policies := list -}}
{{- range list "admissionregistration.k8s.io/v1beta1" "admissionregistration.k8s.io/v1" -}}
{{- if and $.labels ($.root.Capabilities.APIVersions.Has (print . "/MutatingAdmissionPolicy")) -}}
{{- $policies = (lookup . "MutatingAdmissionPolicy" "" "").items | default list -}}
{{- end -}}
{{- end -}}

{{- $found := list -}}
{{- range $policies -}}
{{- if not (has .metadata.name (list (print $own "-injection") (print $own "-role-injection"))) -}}
{{- range dig "spec" "matchConstraints" "objectSelector" "matchExpressions" list . -}}
{{- $label := trimPrefix "pod.boostport.com/" .key -}}
{{- if and (eq .operator "Exists") (ne $label .key) (has $label $.labels) }}{{ $found = append $found $label }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $found | uniq | sortAlpha | toJson -}}
{{- end }}
