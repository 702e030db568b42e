{{/* What follows from installation.name. vault/install.sh and deploy/terraform create these mounts and roles. The user's
own values win. */}}

{{- define "kubernetes-vault.installation" -}}
{{- (.Values.installation).name | default "" -}}
{{- end }}

{{- define "kubernetes-vault.watchNamespace" -}}
{{- $watchesAll := or (include "kubernetes-vault.installation" .) (not .Values.controller.enabled) -}}
{{- .Values.watchNamespace | default (and $watchesAll "~.*") | default "" -}}
{{- end }}

{{- define "kubernetes-vault.pkiMount" -}}
{{- $name := include "kubernetes-vault.installation" . -}}
{{- .Values.vault.pkiMount | default (and $name (print $name "-pki")) | default "pki" -}}
{{- end }}

{{/* Not empty if the controller logs in at the installation's JWT mount. */}}
{{- define "kubernetes-vault.hasJwtLogin" -}}
{{- $given := .Values.config.vault | default dict -}}
{{- if and (include "kubernetes-vault.installation" .) (not $given.token) (not $given.tokenFile) }}true{{ end -}}
{{- end }}

{{/* The auth mount at which the controller logs in. Empty for a token. */}}
{{- define "kubernetes-vault.loginMount" -}}
{{- ((include "kubernetes-vault.config" . | fromYaml).vault.kubernetesAuth).mount | default "" -}}
{{- end }}

{{/* Vault's JWT auth takes the same request as its Kubernetes auth, and never calls the cluster. */}}
{{- define "kubernetes-vault.installationConfig" -}}
{{- with include "kubernetes-vault.installation" . -}}
vault:
  approleMount: {{ quote . }}
  {{- if include "kubernetes-vault.hasJwtLogin" $ }}
  kubernetesAuth: {mount: {{ print . "-jwt" | quote }}, role: kubernetes-vault, tokenPath: /var/run/secrets/vault/token}
  {{- end }}
raft:
  tls: {vaultCertBackend: pki, vaultCertRole: kubernetes-vault-peer}
prometheus:
  tls: {vaultCertBackend: pki, vaultCertRole: kubernetes-vault-metrics, vaultCABackends: [pki]}
{{- end -}}
{{- end }}

{{/* Not empty if the chart mounts the token for the login. The user may have a volume of that name. */}}
{{- define "kubernetes-vault.mountsLoginToken" -}}
{{- $names := list -}}
{{- range .Values.extraVolumes }}{{ $names = append $names .name }}{{ end -}}
{{- if not (has "vault-login" $names) }}{{ include "kubernetes-vault.hasJwtLogin" . }}{{ end -}}
{{- end }}

{{/* From the root and an entry `namespaces` of the bindings. */}}
{{- define "kubernetes-vault.installationBinding" -}}
{{- $own := dict "approles" (list "{namespace}.*") "namespaces" (list "*") "authenticated" true -}}
{{- mergeOverwrite (include "kubernetes-vault.installation" (first .) | empty | ternary dict $own) (deepCopy (last .)) | toJson -}}
{{- end }}

{{/* Never two replicas on one node: losing a node then costs one, and the other two are a majority. */}}
{{- define "kubernetes-vault.affinity" -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "kubernetes-vault.selector" . | fromYaml)) -}}
{{- $given := .Values.affinity | toYaml | replace "{name}" .Values.fullnameOverride | fromYaml -}}
{{- $rules := dict -}}
{{- if include "kubernetes-vault.installation" . -}}
{{- $rules = dict "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term)) -}}
{{- else if not $given -}}
{{- $rules = dict "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term))) -}}
{{- end -}}
{{- mergeOverwrite $rules $given | toYaml -}}
{{- end }}
