{{/* Fails for values with which an installation would lose a protection or a login. */}}

{{- define "kubernetes-vault.checkInstallationKey" -}}
{{- if not (hasKey .Values "installation") -}}
{{- fail "installation is missing. If that key has nothing below it, add name. Otherwise pass your values file: docs/upgrading.md" -}}
{{- end -}}
{{- end }}

{{/* From a path and its map. The schema finds such a key only where values.yaml has a default. */}}
{{- define "kubernetes-vault.checkEmptyKeys" -}}
{{- range $key, $value := last . -}}
{{- $path := print (first $) "." $key -}}
{{- if kindIs "invalid" $value -}}
{{- fail (printf "%s has nothing below it, which would delete its settings: add them, or delete that line" $path) -}}
{{- else if kindIs "map" $value -}}
{{- include "kubernetes-vault.checkEmptyKeys" (list $path $value) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Values that lack `installation` must not turn into those of a static token. */}}
{{- define "kubernetes-vault.checkLogin" -}}
{{- $vault := (include "kubernetes-vault.lowerConfig" . | fromJson).vault -}}
{{- $name := .Values.fullnameOverride -}}
{{- $login := toString ((.Values.config.vault).kubernetesAuth).mount -}}
{{- $lines := printf "This command adds `installation` to your values file (docs/upgrading.md):\n\nkubernetes-vault init %s --context CONTEXT --file values.yaml --yes\n" (hasSuffix "-jwt" $login | ternary (trimSuffix "-jwt" $login) "kubernetes-vault") -}}
{{- if and $vault.kubernetesauth (not $vault.kubernetesauth.role) -}}
{{- fail (print "installation.name is missing, and config.vault.kubernetesAuth has no role. " $lines) -}}
{{- else if not (include "kubernetes-vault.watchNamespace" .) -}}
{{- fail (print "installation.name is missing. With a static token, name the pods to serve instead, such as --set watchNamespace=default. " $lines) -}}
{{- else if and .Release.IsUpgrade (not $vault.kubernetesauth) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) -}}
{{- if regexMatch "(?i)kubernetesauth:" (toJson (lookup "v1" "ConfigMap" .Release.Namespace $name).data) -}}
{{- fail (print "installation.name is missing, so this upgrade would replace the controller's login with a token. To do that on purpose, delete the StatefulSet first. " $lines) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "kubernetes-vault.checkTls" -}}
{{- $config := include "kubernetes-vault.lowerConfig" . | fromJson -}}
{{- $tls := $config.vault.tls | default dict -}}
{{- $addresses := list $config.vault.addr -}}
{{- range concat (.Values.injection.env | default list) (.Values.watcher.env | default list) -}}
{{- if eq .name "VAULT_ADDR" }}{{ $addresses = append $addresses .value }}{{ end -}}
{{- end -}}
{{- if and .Values.controller.enabled (contains "vault_addr" (toString $config.vault.addr)) -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace .Values.vault.existingSecret -}}
{{- $addresses = append $addresses (dig "data" (include "kubernetes-vault.secretKey" (list . "addr")) "" $secret | b64dec) -}}
{{- end -}}
{{- range $addresses -}}
{{- if and (hasPrefix "http://" (lower (toString .))) (ne (toString $tls.required) "false") -}}
{{- fail "Vault's address starts with http://, so the network would carry the secrets unencrypted. Use https://. For a trial, or if a service mesh encrypts the traffic, add:\n\nconfig:\n  vault:\n    tls: {required: false}\n" -}}
{{- end -}}
{{- end -}}

{{- if and $tls.vaultcabackends (not $tls.cafingerprint) (not (contains "any-server-gets-the-token" (toJson .Values.extraEnv))) -}}
{{- fail "config.vault.tls.vaultCABackends needs caFingerprint, or any server at Vault's address would get the controller's token: docs/operations.md#vaults-ca has the command that prints it" -}}
{{- end -}}
{{- end }}

{{/* An init container of another version ignores a part of what these policies tell it. Another repository may be a mirror
with other digests, and a tag that is no version says nothing. */}}
{{- define "kubernetes-vault.checkImages" -}}
{{- $built := .Files.Get "image.yaml" | fromYaml -}}
{{- $images := dict "injection.image" (list .Values.injection.image $built.injection.image) -}}
{{- if or .Values.controller.enabled .Values.watcher.enabled -}}
{{- $_ := set $images "image" (list .Values.image $built.image) -}}
{{- end -}}

{{- range $key, $pair := $images -}}
{{- $used := first $pair -}}
{{- $own := last $pair -}}
{{- $tag := toString $used.tag -}}
{{- $isOtherDigest := and $used.digest $own.digest (ne $used.digest $own.digest) (eq $used.repository $own.repository) -}}
{{- $isOtherTag := and (not $used.digest) (regexMatch `^[0-9]+\.[0-9]+\.[0-9]+$` $tag) (ne $tag $.Chart.AppVersion) -}}
{{- if or $isOtherDigest $isOtherTag -}}
{{- fail (printf "%s.%s names an image that this chart was not built with, so its policies may not fit. Delete that value, or use the chart of that build. Pass your values file, and do not reuse the release's values: docs/upgrading.md" $key (empty $isOtherDigest | ternary "tag" "digest")) -}}
{{- end -}}
{{- end -}}
{{- end }}
