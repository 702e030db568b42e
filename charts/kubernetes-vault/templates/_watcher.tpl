{{/* The controller's Service, peers, budget and policies select by the name label, so the watcher has another name. */}}
{{- define "kubernetes-vault.watcher.name" -}}
{{ .Values.fullnameOverride }}-watcher
{{- end }}

{{- define "kubernetes-vault.watcher.selector" -}}
app.kubernetes.io/name: {{ include "kubernetes-vault.watcher.name" . }}
{{- end }}

{{/* From `root`, and if they differ from most of the watcher's objects': `name`, `namespace` and `labels`. */}}
{{- define "kubernetes-vault.watcher.metadata" -}}
{{- $name := include "kubernetes-vault.watcher.name" .root -}}
{{- $metadata := include "kubernetes-vault.metadata" (set . "name" (.name | default $name)) | fromYaml -}}
{{- $_ := set $metadata.labels "app.kubernetes.io/name" $name -}}
{{- toYaml $metadata -}}
{{- end }}

{{/* The names with commas between them, or "*". */}}
{{- define "kubernetes-vault.watcher.namespaces" -}}
{{- $given := .Values.watcher.namespaces | default list -}}
{{- $names := kindIs "string" $given | ternary (list $given) $given | uniq -}}
{{- if not $names -}}
{{- fail "watcher.namespaces is missing: the watcher may read the logs of all pods there, so name the namespaces, such as --set 'watcher.namespaces={shop,blog}', or all with --set 'watcher.namespaces=*'" -}}
{{- else if and (has "*" $names) (gt (len $names) 1) -}}
{{- fail "watcher.namespaces: * stands for all namespaces; remove it, or the names" -}}
{{- end -}}
{{- join "," $names -}}
{{- end }}

{{/* Each installation has its own roles, also in a namespace that two of them watch. */}}
{{- define "kubernetes-vault.watcher.role" -}}
{{ include "kubernetes-vault.watcher.name" . }}-{{ .Release.Namespace }}
{{- end }}

{{/*
The namespaces of the running watcher that were deleted, with commas between them. A Role there would fail the upgrade.
Helm's user may lack the permission to read namespaces, so only one whose Role is gone is read. `helm template` finds none.
*/}}
{{- define "kubernetes-vault.watcher.deletedNamespaces" -}}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace (include "kubernetes-vault.watcher.name" .) -}}
{{- $watched := regexFind "--namespaces=[^\"]*" (toJson $running.spec) | trimPrefix "--namespaces=" | splitList "," -}}
{{- $deleted := list -}}
{{- range $name := include "kubernetes-vault.watcher.namespaces" . | splitList "," -}}
{{- if and $.Values.rbac.create (has $name $watched) -}}
{{- if not (lookup "rbac.authorization.k8s.io/v1" "Role" $name (include "kubernetes-vault.watcher.role" $)) -}}
{{- if ne (dig "status" "phase" "" (lookup "v1" "Namespace" "" $name)) "Active" -}}
{{- $deleted = append $deleted $name -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- join "," $deleted -}}
{{- end }}

{{/* The auth mount. That of the pods is no default: the watcher's role may be at the installation's mount. */}}
{{- define "kubernetes-vault.watcher.mount" -}}
{{- $login := include "kubernetes-vault.login" . | fromJson -}}
{{- $name := include "kubernetes-vault.installation" . -}}
{{- $mount := coalesce .Values.watcher.vault.mount (include "kubernetes-vault.loginMount" .) (and $name (print $name "-jwt")) -}}
{{- if and (not $mount) $login.enabled (ne $login.mount "kubernetes-vault-jwt") -}}
{{- fail "watcher.vault.mount is missing: name the auth mount that has the watcher's role, or use the file of `kubernetes-vault init`" -}}
{{- end -}}
{{- $mount | default "kubernetes-vault-jwt" -}}
{{- end }}

{{/* The name of the ConfigMap with Vault's CA, if the watcher needs the one that the pods use. */}}
{{- define "kubernetes-vault.watcher.caConfigMap" -}}
{{- if not .Values.vault.caCert }}{{ .Values.serviceAccountLogin.caConfigMap.name }}{{ end -}}
{{- end }}

{{- define "kubernetes-vault.watcher.env" -}}
{{- $variables := dict
  "VAULT_ADDR" .Values.vault.addr
  "VAULT_NAMESPACE" (.Values.config.vault).namespace
  "VAULT_TLS_KEY_EXCHANGE" (include "kubernetes-vault.keyExchange" .)
  "VAULT_CACERT_BYTES" (.Values.vault.caCert | replace "$" "$$") -}}
{{- if include "kubernetes-vault.watcher.caConfigMap" . -}}
{{- $_ := set $variables "VAULT_CACERT" "/var/run/secrets/vault-login/vault-ca.crt" -}}
{{- end -}}

{{- $env := .Values.watcher.env | default list -}}
{{- range $env -}}
{{- if and .value (regexMatch "TOKEN|SECRET|PASSWORD" (upper .name)) -}}
{{- fail (printf "watcher.env: Helm would store the value of %s in the cluster; use valueFrom.secretKeyRef" .name) -}}
{{- end -}}
{{- $_ := unset $variables .name -}}
{{- end -}}

{{- if and (hasKey $variables "VAULT_ADDR") (not .Values.vault.addr) -}}
{{- fail "vault.addr is missing: the watcher does not read the controller's Secret, and needs Vault's address" -}}
{{- end -}}
{{- range $name, $value := $variables }}{{ if $value }}{{ $env = append $env (dict "name" $name "value" (toString $value)) }}{{ end }}{{ end -}}
{{- toYaml $env -}}
{{- end }}
