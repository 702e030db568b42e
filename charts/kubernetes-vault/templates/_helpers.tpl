{{/* Never change the selector: Kubernetes rejects that for an existing StatefulSet. */}}
{{- define "kubernetes-vault.selector" -}}
app.kubernetes.io/name: {{ .Values.fullnameOverride }}
{{- end }}

{{/* The chart's own labels win, because the Service selects by one of them. */}}
{{- define "kubernetes-vault.labels" -}}
{{- $own := include "kubernetes-vault.selector" . | fromYaml -}}
{{- $_ := set $own "app.kubernetes.io/instance" .Release.Name -}}
{{- $_ := set $own "app.kubernetes.io/version" .Chart.AppVersion -}}
{{- $_ := set $own "app.kubernetes.io/managed-by" .Release.Service -}}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_") -}}
{{- merge $own .Values.commonLabels | toYaml -}}
{{- end }}

{{/* From `root`, and if they differ from most objects': `name`, `namespace` (empty if it has none), `labels` and
`annotations`. YAML reads a name such as 2024 as a number, so names have quotes. */}}
{{- define "kubernetes-vault.metadata" -}}
name: {{ .name | default .root.Values.fullnameOverride | quote }}
{{- with ternary .namespace .root.Release.Namespace (hasKey . "namespace") }}
namespace: {{ quote . }}
{{- end }}
labels:
  {{- merge (include "kubernetes-vault.labels" .root | fromYaml) (.labels | default dict) | toYaml | nindent 2 }}
{{- with .annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Empty for an installation that has only policies. */}}
{{- define "kubernetes-vault.hasController" -}}
{{- if .Values.controller.enabled }}true{{ end -}}
{{- end }}

{{/* Not empty if a policy completes the pods with the label vault-approle. */}}
{{- define "kubernetes-vault.injects" -}}
{{- if and .Values.controller.enabled .Values.injection.enabled }}true{{ end -}}
{{- end }}

{{/* Not empty if a policy refuses such pods that cannot work. */}}
{{- define "kubernetes-vault.validates" -}}
{{- if and .Values.controller.enabled .Values.injection.validation.enabled }}true{{ end -}}
{{- end }}

{{/* The value of VAULT_TLS_KEY_EXCHANGE, or empty for the default. */}}
{{- define "kubernetes-vault.keyExchange" -}}
{{- if eq (toString .Values.vault.keyExchange) "classical" }}classical{{ end -}}
{{- end }}

{{- define "kubernetes-vault.account" -}}
{{- .Values.serviceAccount.name | default .Values.fullnameOverride -}}
{{- end }}

{{/* From the root and "addr" or "token": the name of that key in the Secret. */}}
{{- define "kubernetes-vault.secretKey" -}}
{{- get (first .).Values.vault.secretKeys (last .) -}}
{{- end }}

{{- define "kubernetes-vault.priorityClass" -}}
{{- .Values.priorityClassName | default (ternary .Values.fullnameOverride "" .Values.priorityClass.create) -}}
{{- end }}

{{/* Not empty if the chart creates the PriorityClass. */}}
{{- define "kubernetes-vault.createsPriorityClass" -}}
{{- if and .Values.priorityClass.create (not (hasPrefix "system-" (.Values.priorityClassName | default ""))) }}true{{ end -}}
{{- end }}

{{/* From `root`, and `image` with the keys of the value `image`. */}}
{{- define "kubernetes-vault.image" -}}
{{- $repository := .image.repository -}}
{{- with (.root.Values.global).imageRegistry -}}
{{- $registry := printf "%s/" (trimSuffix "/" .) -}}
{{- if not (hasPrefix $registry $repository) -}}
{{- /* The first part names a registry if it is localhost, or has a period or a port. */ -}}
{{- $repository = print $registry (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "") -}}
{{- end -}}
{{- end -}}
{{- $repository -}}
{{- if .image.digest }}@{{ .image.digest }}{{ else }}:{{ .image.tag | default .root.Chart.AppVersion }}{{ end -}}
{{- end }}

{{- define "kubernetes-vault.config" -}}
{{- $given := .Values.config.vault | default dict -}}
{{- $vault := dict "addr" (.Values.vault.addr | default "$VAULT_ADDR") "wrappingTTL" "60s" "tls" (dict "required" true) -}}
{{- if not (or $given.kubernetesAuth $given.tokenFile (include "kubernetes-vault.hasJwtLogin" .)) -}}
{{- $_ := set $vault "token" "$VAULT_TOKEN" -}}
{{- end -}}
{{- if .Values.vault.caCert -}}
{{- $_ := set $vault.tls "caCert" "/kubernetes-vault/vault-ca.crt" -}}
{{- end -}}
{{- $own := dict "vault" $vault "prometheus" (dict "address" ":9090") "log" (dict "level" "info") -}}
{{- $_ := set $own "kubernetes" (dict
  "watchNamespace" (include "kubernetes-vault.watchNamespace" .)
  "serviceNamespace" .Release.Namespace
  "service" .Values.fullnameOverride) -}}
{{- range $key, $value := .Values.caConfigMap.labels -}}
{{- $labels := append ($own.kubernetes.caConfigMapLabels | default list) (printf "%s=%s" $key $value) -}}
{{- $_ := set $own.kubernetes "caConfigMapLabels" $labels -}}
{{- end -}}
{{- if eq .Values.injection.missingLabel "ignore" -}}
{{- $_ := set $own.kubernetes "ignoreMissingLabel" true -}}
{{- end -}}
{{- if include "kubernetes-vault.bindings" . -}}
{{- $_ := set $own "bindings" (dict "path" "/etc/kubernetes-vault/bindings") -}}
{{- end -}}
{{- if .Values.calls.enabled -}}
{{- $_ := set $own "calls" (dict "address" ":45680") -}}
{{- end -}}
{{- if .Values.restarts.enabled -}}
{{- $restarts := omit .Values.restarts "inPlace" -}}
{{- range list "inFlight" "interval" }}{{ if empty (get $restarts .) }}{{ $_ := unset $restarts . }}{{ end }}{{ end -}}
{{- $_ := set $own "restarts" $restarts -}}
{{- end -}}
{{- $config := mergeOverwrite $own (include "kubernetes-vault.installationConfig" . | fromYaml) (deepCopy .Values.config) -}}
{{- $mount := include "kubernetes-vault.pkiMount" . -}}
{{- range $tls := list ($config.raft).tls ($config.prometheus).tls -}}
{{- if eq (toString ($tls).vaultCertBackend) "pki" -}}
{{- $_ := set $tls "vaultCertBackend" $mount -}}
{{- end -}}
{{- if and (ne $mount "pki") (kindIs "slice" ($tls).vaultCABackends) (has "pki" $tls.vaultCABackends) -}}
{{- $_ := set $tls "vaultCABackends" (prepend (without $tls.vaultCABackends "pki") $mount) -}}
{{- end -}}
{{- end -}}
{{- toYaml $config -}}
{{- end }}

{{/* The configuration as JSON in lower case, for checks: the controller ignores the letter case of keys. */}}
{{- define "kubernetes-vault.lowerConfig" -}}
{{- include "kubernetes-vault.config" . | fromYaml | toJson | lower -}}
{{- end }}

{{/* Not empty if replicas have a certificate for each other and for pods. */}}
{{- define "kubernetes-vault.hasIdentity" -}}
{{- $config := include "kubernetes-vault.lowerConfig" . | fromJson -}}
{{- if or $config.vault.token ($config.raft).secrets ($config.raft).tls }}true{{ end -}}
{{- end }}

{{/* Where each of our pods runs, and how it gets the image. */}}
{{- define "kubernetes-vault.placement" -}}
{{- $pullSecrets := .Values.imagePullSecrets | default list }}
{{- range (.Values.global).imagePullSecrets }}
{{- $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) | uniq }}
{{- end }}
{{- with $pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What the replicas and the pod of `helm test` have in common. `volumes` and `volumeMounts` come last, so that the
StatefulSet can add one. */}}
{{- define "kubernetes-vault.pod" -}}
serviceAccountName: {{ include "kubernetes-vault.account" . | quote }}
{{- include "kubernetes-vault.placement" . }}
volumes:
  - name: config
    configMap:
      name: {{ .Values.fullnameOverride }}
  {{- if include "kubernetes-vault.bindings" . }}
  - name: bindings
    configMap:
      name: {{ .Values.fullnameOverride }}-bindings
  {{- end }}
  {{- with .Values.tls.existingSecret }}
  - name: tls
    secret:
      secretName: {{ quote . }}
  {{- end }}
  {{- if include "kubernetes-vault.mountsLoginToken" . }}
  # The API server does not accept this audience.
  - name: vault-login
    projected:
      sources:
        - serviceAccountToken: {audience: kubernetes-vault-login, expirationSeconds: 600, path: token}
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "kubernetes-vault.container" -}}
{{- $config := include "kubernetes-vault.config" . | fromYaml -}}
name: kubernetes-vault
image: {{ include "kubernetes-vault.image" (dict "root" . "image" .Values.image) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
# `kubectl exec POD -- kubernetes-vault status` looks for the configuration here.
workingDir: /kubernetes-vault
env:
  {{- range $variable, $value := dict "VAULT_ADDR" $config.vault.addr "VAULT_TOKEN" $config.vault.token }}
  {{- if contains $variable (toString $value) }}
  - name: {{ $variable }}
    valueFrom:
      secretKeyRef:
        name: {{ quote $.Values.vault.existingSecret }}
        key: {{ include "kubernetes-vault.secretKey" (list $ ($variable | trimPrefix "VAULT_" | lower)) | quote }}
  {{- end }}
  {{- end }}
  {{- range $variable, $field := dict
    "POD_NAME" "metadata.name"
    "POD_NAMESPACE" "metadata.namespace"
    "POD_UID" "metadata.uid"
    "POD_IP" "status.podIP" }}
  - name: {{ $variable }}
    valueFrom:
      fieldRef:
        fieldPath: {{ $field }}
  {{- end }}
  {{- with include "kubernetes-vault.keyExchange" . }}
  - name: VAULT_TLS_KEY_EXCHANGE
    value: {{ . }}
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
volumeMounts:
  - name: config
    mountPath: /kubernetes-vault
    readOnly: true
  {{- if include "kubernetes-vault.bindings" . }}
  - name: bindings
    mountPath: /etc/kubernetes-vault/bindings
    readOnly: true
  {{- end }}
  {{- if .Values.tls.existingSecret }}
  - name: tls
    mountPath: /tls
    readOnly: true
  {{- end }}
  {{- if include "kubernetes-vault.mountsLoginToken" . }}
  - {name: vault-login, mountPath: /var/run/secrets/vault, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
