{{- define "kubernetes-vault-secrets.name" -}}
{{ .Release.Name }}-writer
{{- end -}}

{{- define "kubernetes-vault-secrets.account" -}}
{{ .Values.serviceAccount.name | default (include "kubernetes-vault-secrets.name" .) }}
{{- end -}}

{{- /* The command `secrets` finds the writers by the first label, so no value changes it. */ -}}
{{- define "kubernetes-vault-secrets.labels" -}}
app.kubernetes.io/name: kubernetes-vault-secrets
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "kubernetes-vault-secrets.metadata" -}}
{{- $root := index . 0 -}}
metadata:
  name: {{ index . 1 | default (include "kubernetes-vault-secrets.name" $root) | quote }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "kubernetes-vault-secrets.labels" $root | nindent 4 }}
{{- end -}}

{{- /*
Sorts the values by the way in which the pod gets them. The writer makes a Secret of all files below its name:
init/src/writer/input.rs.

- definitions: what the writer needs beside the files.
- lines: the lines of vault-secret-files, for whole secrets.
- texts and items: the keys of the ConfigMap for vault-resolve, and their paths.
*/ -}}
{{- define "kubernetes-vault-secrets.plan" -}}
{{- $definitions := dict -}}
{{- $lines := list -}}
{{- $texts := dict -}}
{{- $items := list -}}
{{- range $name, $secret := .Values.secrets -}}
  {{- if not (kindIs "invalid" $secret) -}}
    {{- /* A later file of values removes a key with null. */ -}}
    {{- range $map := pick $secret "data" "labels" "annotations" -}}
      {{- range $key, $value := $map -}}
        {{- if kindIs "invalid" $value }}{{ $_ := unset $map $key }}{{ end -}}
      {{- end -}}
    {{- end -}}
    {{- include "kubernetes-vault-secrets.check" (list $name $secret) -}}

    {{- $stores := dict -}}
    {{- $references := merge (dict "" (print "vault:" $secret.from)) ($secret.data | default dict) -}}
    {{- if contains "=pkcs12" (toJson $references | lower) -}}
      {{- range $key, $value := $references -}}
        {{- $_ := set $stores $key (regexMatch `(?i)vault:.*\s(format|encode)=pkcs12\b` $value) -}}
      {{- end -}}
    {{- end -}}

    {{- $_ := set $definitions $name (dict
      "keep" (or $secret.keep $secret.takeOver false)
      "stores" $stores
      "type" ($secret.type | default "Opaque")
      "owner" (print "vault-secret-" $name)
      "labels" ($secret.labels | default dict)
      "annotations" ($secret.annotations | default dict)
      "checksum" (pick $secret "from" "data" | toJson | sha256sum | trunc 12)
      "takeOver" ($secret.takeOver | default false)) -}}

    {{- with $secret.from -}}
      {{- $lines = append $lines (print $name "/from/=" (trim .)) -}}
    {{- end -}}
    {{- range $key, $value := $secret.data -}}
      {{- if regexMatch `^vault:[^\s#]+ [^\n]*format=[^\n]*$` (trim $value) -}}
        {{- $lines = append $lines (print $name "/file/" $key "=" (trim $value)) -}}
      {{- else -}}
        {{- $_ := set $texts (print $name "_" $key) $value -}}
        {{- $items = append $items (dict "key" (print $name "_" $key) "path" (print $name "/data/" $key)) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- toJson (dict "definitions" $definitions "lines" $lines "texts" $texts "items" $items) -}}
{{- end -}}
