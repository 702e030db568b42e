{{/* The bindings file, or nothing if there are no bindings and none are required. */}}
{{- define "kubernetes-vault.bindings" -}}
{{- $list := list -}}
{{- range $key, $binding := .Values.bindings -}}
{{- if $binding -}}
{{- $list = append $list (merge (deepCopy $binding) (dict "name" $key)) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.bindingsRequired (not $list) -}}
{{- /* The controller rejects an empty list. No namespace is named "-", so this refuses all pods. */ -}}
{{- $list = list (dict "name" "no-bindings" "approles" (list "-") "namespaces" (list "-")) -}}
{{- end -}}
{{- with $list -}}
{{- dict "bindings" . | toYaml -}}
{{- end -}}
{{- end }}

{{/* What the schema cannot check. */}}
{{- define "kubernetes-vault.checkBindings" -}}
{{- $section := (include "kubernetes-vault.lowerConfig" . | fromJson).bindings | default dict -}}
{{- $hasIdentity := include "kubernetes-vault.hasIdentity" . -}}
{{- $names := dict -}}
{{- range (include "kubernetes-vault.bindings" . | fromYaml).bindings -}}
{{- if hasKey $names (toString .name) -}}
{{- fail (printf "bindings: two bindings have the name %v; rename one" .name) -}}
{{- end -}}
{{- $_ := set $names (toString .name) true -}}
{{- if and (eq (lower (toString .authenticated)) "true") (not $hasIdentity) -}}
{{- fail (printf "bindings: %v is authenticated, but without vault.token the controller has no certificate for pods; set config.raft.secrets or config.raft.tls" .name) -}}
{{- end -}}
{{- end -}}
{{- if not $section.path -}}
{{- if .Values.bindingsRequired -}}
{{- fail "bindingsRequired: config.bindings.path is empty, which turns the bindings off; remove it" -}}
{{- end -}}
{{- if hasKey $section "enforce" -}}
{{- fail "config.bindings.enforce needs bindings: add one, or remove this value" -}}
{{- end -}}
{{- $isUndecided := and .Release.IsUpgrade (kindIs "invalid" .Values.bindingsRequired) -}}
{{- if and $isUndecided (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bindings" .Values.fullnameOverride)) -}}
{{- fail "bindings: this upgrade removes the last binding. Set bindingsRequired=true to refuse all pods, or bindingsRequired=false to let every pod have every AppRole" -}}
{{- end -}}
{{- end -}}
{{- end }}
