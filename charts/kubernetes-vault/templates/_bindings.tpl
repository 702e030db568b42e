{{/* The bindings file, or nothing if there are no bindings. */}}
{{- define "kubernetes-vault.bindings" -}}
{{- $list := list -}}
{{- range $key, $binding := .Values.bindings -}}
{{- if and (eq (toString $key) "namespaces") (kindIs "map" $binding) -}}
{{- $binding = include "kubernetes-vault.installationBinding" (list $ $binding) | fromJson -}}
{{- end -}}
{{- if $binding -}}
{{- $list = append $list (merge (deepCopy $binding) (dict "name" $key)) -}}
{{- end -}}
{{- end -}}
{{- $names := list -}}
{{- range $list }}{{ $names = append $names .name }}{{ end -}}
{{- range $team, $settings := (.Values.installation).teams -}}
{{- $name := print $team "--previews" -}}
{{- if and (eq $settings.login "approle") (not (has $name $names)) -}}
{{- $list = append $list (dict "name" $name "approles" (list $name) "namespaces" (list (print $team "--*")) "authenticated" true) -}}
{{- end -}}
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
{{- if not (and .approles .namespaces) -}}
{{- fail (printf "bindings: %v needs approles and namespaces, or installation.name" .name) -}}
{{- end -}}
{{- if and (eq (lower (toString .authenticated)) "true") (not $hasIdentity) -}}
{{- fail (printf "bindings: %v is authenticated, but without vault.token the controller has no certificate for pods; set config.raft.secrets or config.raft.tls" .name) -}}
{{- end -}}
{{- end -}}

{{- if not $section.path -}}
{{- $lines := "Add these lines, with which the namespace shop may have the AppRoles shop.*, or your own (docs/bindings.md):\n\nbindings:\n  teams: {approles: [\"{namespace}.*\"], namespaces: [\"*\"], authenticated: true}\n" -}}
{{- if hasKey $section "path" -}}
{{- fail "config.bindings.path is empty, which turns the bindings off; remove it" -}}
{{- else if $section -}}
{{- fail "config.bindings needs bindings: add one, or remove this value" -}}
{{- else if or (include "kubernetes-vault.installation" .) (hasPrefix "~" (include "kubernetes-vault.watchNamespace" .)) -}}
{{- fail (print "bindings: there is none, so each team could have the AppRoles of all others. " $lines) -}}
{{- else if and .Release.IsUpgrade (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bindings" .Values.fullnameOverride)) -}}
{{- fail (print "bindings: this upgrade removes the last binding, so each pod could have each AppRole. " $lines) -}}
{{- end -}}
{{- end -}}
{{- end }}
