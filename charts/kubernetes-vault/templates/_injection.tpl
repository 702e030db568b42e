{{/* A value as a CEL literal. Strings stay text, because CEL has the escapes of Go. toJson would leave U+0085
unescaped, which YAML reads as a line break. */}}
{{- define "kubernetes-vault.cel" -}}
{{- $items := list -}}
{{- if kindIs "map" . -}}
{{- range $key, $value := . -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $items = append $items (printf "%+q: dyn(%s)" $key (include "kubernetes-vault.cel" $value)) -}}
{{- end -}}
{{- end -}}
{{- printf "{%s}" (join ", " $items) -}}
{{- else if kindIs "slice" . -}}
{{- range . -}}
{{- $items = append $items (include "kubernetes-vault.cel" .) -}}
{{- end -}}
{{- printf "[%s]" (join ", " $items) -}}
{{- else if kindIs "string" . -}}
{{- printf "%+q" . -}}
{{- else -}}
{{- toJson . -}}
{{- end -}}
{{- end }}

{{/* Like the controller, it ignores letter case. The API server refuses a policy with an invalid pattern. */}}
{{- define "kubernetes-vault.watchedInCel" -}}
{{- if hasPrefix "~" .Values.watchNamespace -}}
request.namespace.matches({{ print "(?i)" (trimPrefix "~" .Values.watchNamespace) | printf "%+q" }})
{{- else -}}
request.namespace == {{ lower .Values.watchNamespace | printf "%+q" }}
{{- end -}}
{{- end }}

{{/* The version of MutatingAdmissionPolicy. Helm knows kinds, such as v1/Pod, only if it has asked a cluster. */}}
{{- define "kubernetes-vault.injectionVersion" -}}
{{- $apis := .Capabilities.APIVersions -}}
{{- $given := .Values.injection.apiVersion | default "" | trimPrefix "admissionregistration.k8s.io/" -}}
{{- $found := "" -}}
{{- range $given | empty | ternary (list "v1beta1" "v1") (list $given) -}}
{{- if $apis.Has (printf "admissionregistration.k8s.io/%s/MutatingAdmissionPolicy" .) }}{{ $found = . }}{{ end -}}
{{- end -}}
{{- if or $found (and $given (not ($apis.Has "v1/Pod"))) -}}
{{- $found | default $given -}}
{{- else if $apis.Has "v1/Pod" -}}
{{- fail (printf "injection.enabled: this cluster has no MutatingAdmissionPolicy %s. v1 needs Kubernetes 1.36, and v1beta1 needs 1.34 with its feature gate. Correct injection.apiVersion, or set injection.enabled=false and use the Kustomize component: docs/label.md" ($given | default "API")) -}}
{{- else if semverCompare ">=1.36.0-0" .Capabilities.KubeVersion.Version -}}
v1
{{- else -}}
{{- fail "injection.apiVersion is missing, and Helm has no cluster to ask: set it to v1 for Kubernetes 1.36, or to v1beta1 for 1.34 and 1.35 with the feature gate" -}}
{{- end -}}
{{- end }}

{{/* A policy and its binding. From `root`, `kind`, `version`, `name`, `files`, `settings`, `binding` and `annotations`.
`files` is a pattern: together, in the order of their names, they are the spec. */}}
{{- define "kubernetes-vault.policy" -}}
{{- $apiVersion := printf "admissionregistration.k8s.io/%s" .version -}}
{{- $name := printf "%s-%s-%s" .root.Release.Namespace .root.Values.fullnameOverride .name -}}
{{- include "kubernetes-vault.owner" (list .root $apiVersion .kind "" $name "use the name of that release, or delete the policy and its binding: docs/label.md") -}}
{{- $expressions := dict "watched" (include "kubernetes-vault.watchedInCel" .root) -}}
{{- range $key, $value := .settings -}}
{{- $_ := set $expressions $key (include "kubernetes-vault.cel" $value) -}}
{{- end -}}
{{- $variables := list -}}
{{- range $key, $expression := $expressions -}}
{{- $variables = append $variables (dict "name" $key "expression" $expression) -}}
{{- end -}}
{{- $text := "" -}}
{{- range .root.Files.Glob .files }}{{ $text = print $text (toString .) }}{{ end -}}
{{- $spec := fromYaml $text -}}
{{- $_ := set $spec "variables" (concat $variables $spec.variables) -}}
{{- range $kind, $spec := dict .kind $spec (print .kind "Binding") (merge (dict "policyName" $name) .binding) }}
---
apiVersion: {{ $apiVersion }}
kind: {{ $kind }}
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" $.root "name" $name "namespace" "") | nindent 2 }}
  {{- with $.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
