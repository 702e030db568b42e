{{/* What follows from installation.name. `kubernetes-vault init` and deploy/terraform create these mounts and roles.
The user's own values win. */}}

{{/* With `cluster`, the installation has no JWT mount, so the user's values describe the controller. */}}
{{- define "kubernetes-vault.installation" -}}
{{- if not (.Values.installation).cluster }}{{ (.Values.installation).name | default "" }}{{ end -}}
{{- end }}

{{/* The value serviceAccountLogin as JSON, with what follows from the installation. */}}
{{- define "kubernetes-vault.login" -}}
{{- $login := deepCopy .Values.serviceAccountLogin -}}
{{- if and (.Values.installation).serviceAccountLogin (not $login.enabled) -}}
{{- $_ := set $login "enabled" true -}}
{{- $_ := set $login "mount" (print .Values.installation.name "-jwt") -}}
{{- $_ := set $login "audience" "kubernetes-vault-applications" -}}
{{- $_ := set $login "vaultNamespace" (toString ((.Values.config.vault).namespace | default "")) -}}
{{- end -}}
{{- toJson $login -}}
{{- end }}

{{/* `lookup` finds nothing for Argo CD, so installation.yaml also has a policy for the id. */}}
{{- define "kubernetes-vault.checkInstallation" -}}
{{- $own := .Values.installation -}}
{{- if and $own.namespace (ne $own.namespace .Release.Namespace) -}}
{{- fail (printf "installation.namespace is %s, and Vault accepts no controller in %s: check the context of your kubeconfig and the values file, and then pass -n %[1]s" $own.namespace .Release.Namespace) -}}
{{- end -}}
{{- $found := (lookup "v1" "ConfigMap" .Release.Namespace (print .Release.Name "-installation")).data -}}
{{- if and ($found).id (not (has $found.id (list $own.id $own.replaces))) -}}
{{- fail (printf "this release belongs to the installation %s with the id %s, and these values have another installation.id: check the context of your kubeconfig, and the values file. If the last upgrade had the wrong file, run helm rollback" $found.name $found.id) -}}
{{- end -}}
{{- if and .Release.IsUpgrade $own.id (not $own.replaces) (not ($found).id) -}}
{{- include "kubernetes-vault.checkFirstId" . -}}
{{- end -}}
{{- end }}

{{/* A release without an id shows its installation only in the controller's configuration. */}}
{{- define "kubernetes-vault.checkFirstId" -}}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items -}}
{{- $isOwn := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name -}}
{{- $vault := (dig "data" "kubernetes-vault.yml" "" . | fromYaml).vault | default dict -}}
{{- $name := toString $vault.approleMount -}}
{{- if and $isOwn (eq (toString ($vault.kubernetesAuth).mount) (print $name "-jwt")) -}}
{{- $addresses := list $vault.addr (include "kubernetes-vault.config" $ | fromYaml).vault.addr -}}
{{- if ne $name $.Values.installation.name -}}
{{- fail (printf "this release belongs to the installation %s, and these values have %s: check the context of your kubeconfig, and the values file" $name $.Values.installation.name) -}}
{{- else if ne (first $addresses | trimSuffix "/") (last $addresses | trimSuffix "/") -}}
{{- fail (printf "this release uses Vault at %s, and these values have another vault.addr: check the context of your kubeconfig, and the values file. If that is the same Vault, change the address in a second upgrade" $vault.addr) -}}
{{- end -}}
{{- end -}}
{{- end -}}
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
