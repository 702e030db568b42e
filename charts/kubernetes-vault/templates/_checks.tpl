{{/* Errors of the schema print the value, and these do not: it may be a secret. */}}
{{- define "kubernetes-vault.check" -}}
{{- $secret := .Values.vault.existingSecret -}}
{{- $tokenKey := include "kubernetes-vault.secretKey" (list . "token") -}}
{{- $variable := "^\\$([A-Za-z_][A-Za-z0-9_]*|\\{[A-Za-z_][A-Za-z0-9_]*\\})$" -}}
{{- include "kubernetes-vault.checkInstallationKey" . -}}
{{- include "kubernetes-vault.checkInstallation" . -}}
{{- include "kubernetes-vault.checkEmptyKeys" (list "config" .Values.config) -}}
{{- if include "kubernetes-vault.hasController" . }}{{ include "kubernetes-vault.checkLogin" . }}{{ end -}}
{{- if regexMatch "\\$[A-Za-z0-9_{*#$@!?-]" (include "kubernetes-vault.watchNamespace" .) -}}
{{- fail "watchNamespace: \"$\" with the next character names a variable of the controller's environment; use \"$\" at the end only" -}}
{{- end -}}
{{- if hasKey .Values.vault "token" -}}
{{- fail (printf "vault.token: Helm would store the token in the cluster; put it into the Secret %s, under the key %s" $secret $tokenKey) -}}
{{- end -}}
{{- if eq $tokenKey (include "kubernetes-vault.secretKey" (list . "addr")) -}}
{{- fail "vault.secretKeys: addr and token name the same key; give each its own" -}}
{{- end -}}
{{- if not (regexMatch "^(https?://[^@$\\s]+)?$" .Values.vault.addr) -}}
{{- fail "vault.addr must be an http:// or https:// URL without a password, such as https://vault.example:8200" -}}
{{- end -}}
{{- if and .Values.vault.caCert (or (contains "PRIVATE KEY" .Values.vault.caCert) (not (contains "BEGIN CERTIFICATE" .Values.vault.caCert))) -}}
{{- fail "vault.caCert must be a certificate in PEM format, without a key: --set-file vault.caCert=ca.crt" -}}
{{- end -}}
{{- /* The controller ignores the letter case of keys, and splits a string at commas. */ -}}
{{- range $key, $value := .Values.config.vault -}}
{{- if and (eq (lower $key) "token") (not (regexMatch $variable (toString $value))) -}}
{{- fail (printf "config.vault.token must name a variable, such as $VAULT_TOKEN: every user who may read ConfigMaps could read a token; put it into the Secret %s" $secret) -}}
{{- end -}}
{{- end -}}
{{- range $key, $value := .Values.config.raft -}}
{{- if eq (lower $key) "secrets" -}}
{{- range (kindIs "slice" $value | ternary $value (splitList "," (toString $value))) -}}
{{- if not (regexMatch $variable (trim (toString .))) -}}
{{- fail "config.raft.secrets must name variables, such as $RAFT_SECRET: every user who may read ConfigMaps could read a secret; set the variable with extraEnv, from a Secret" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- if and .value (regexMatch "TOKEN|SECRET|PASSWORD" (upper .name)) -}}
{{- fail (printf "extraEnv: Helm would store the value of %s in the cluster; use valueFrom.secretKeyRef" .name) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.controller.enabled (gt (int .Values.replicaCount) 1) (not (include "kubernetes-vault.hasIdentity" .)) -}}
{{- fail "replicaCount: without vault.token, replicas need config.raft.secrets or config.raft.tls to authenticate each other; set one, or replicaCount=1" -}}
{{- end -}}
{{- include "kubernetes-vault.checkTls" . -}}
{{- include "kubernetes-vault.checkImages" . -}}
{{- $config := include "kubernetes-vault.lowerConfig" . | fromJson -}}
{{- $metrics := $config.prometheus.tls | default dict -}}
{{- $mount := .Values.vault.pkiMount | lower -}}
{{- if and .Values.controller.enabled (not (has $mount (list "" "pki" $metrics.vaultcertbackend (($config.raft).tls).vaultcertbackend))) -}}
{{- fail "vault.pkiMount has no effect, because no certificate comes from that mount: add values/static-token.yaml, or remove this value" -}}
{{- end -}}
{{- include "kubernetes-vault.checkServiceMonitor" . -}}
{{- if and (or .Values.networkPolicy.extraIngress .Values.networkPolicy.extraEgress) (not .Values.networkPolicy.enabled) -}}
{{- fail "networkPolicy: extraIngress and extraEgress have no effect; set networkPolicy.enabled=true, or remove them" -}}
{{- end -}}
{{- range $key, $image := dict "image" .Values.image "injection.image" .Values.injection.image -}}
{{- if and $image.digest $image.tag (ne $image.tag $.Chart.AppVersion) -}}
{{- fail (printf "%[1]s.tag has no effect together with %[1]s.digest, which a packaged chart sets: add --set %[1]s.digest= to use the tag, or remove the tag" $key) -}}
{{- end -}}
{{- end -}}
{{- if include "kubernetes-vault.hasController" . -}}
{{- include "kubernetes-vault.checkBindings" . -}}
{{- include "kubernetes-vault.checkOwners" . -}}
{{- if and .Values.restarts.enabled (not (and .Values.calls.enabled (include "kubernetes-vault.hasIdentity" .))) -}}
{{- fail "restarts.enabled: pods report their outdated secrets at the port for calls; set calls.enabled=true, and without vault.token also config.raft.secrets or config.raft.tls" -}}
{{- end -}}
{{- if and .Values.injection.enabled (not .Values.injection.validation.enabled) -}}
{{- fail "injection.enabled needs injection.validation.enabled, or a pod with an error would start without its secrets: set both to true, or both to false" -}}
{{- end -}}
{{- if and .Values.injection.enabled (not (include "kubernetes-vault.hasIdentity" .)) -}}
{{- fail "injection.enabled: labelled pods authenticate the controller, which has no certificate without vault.token; set config.raft.secrets or config.raft.tls, or injection.enabled=false" -}}
{{- end -}}
{{- else if not (or (include "kubernetes-vault.login" . | fromJson).enabled .Values.watcher.enabled) -}}
{{- fail "controller.enabled=false leaves nothing to install: set serviceAccountLogin.enabled=true" -}}
{{- else if .Values.restarts.enabled -}}
{{- fail "restarts.enabled needs the controller: set it to false, or set controller.enabled=true" -}}
{{- end -}}
{{- end }}

{{- define "kubernetes-vault.checkOwners" -}}
{{- $name := .Values.fullnameOverride -}}
{{- include "kubernetes-vault.owner" (list . "v1" "Service" .Release.Namespace $name "set fullnameOverride to another name") -}}
{{- if .Values.rbac.create -}}
{{- include "kubernetes-vault.owner" (list . "rbac.authorization.k8s.io/v1" "Role" (include "kubernetes-vault.watchNamespace" .) $name "set fullnameOverride to another name") -}}
{{- end -}}
{{- if include "kubernetes-vault.createsPriorityClass" . -}}
{{- $name := include "kubernetes-vault.priorityClass" . -}}
{{- include "kubernetes-vault.owner" (list . "scheduling.k8s.io/v1" "PriorityClass" "" $name (printf "set priorityClass.create=false and priorityClassName=%s to use it" $name)) -}}
{{- end -}}
{{- end }}

{{/* Rejects an object of another release. Helm's own error has no remedy. */}}
{{- define "kubernetes-vault.owner" -}}
{{- $root := index . 0 -}}
{{- $kind := index . 2 -}}
{{- $name := index . 4 -}}
{{- if not (hasPrefix "~" (index . 3)) -}}
{{- $found := lookup (index . 1) $kind (index . 3) $name -}}
{{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "" $found -}}
{{- $namespace := dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" $found -}}
{{- if and $release (ne (list $namespace $release | join "/") (list $root.Release.Namespace $root.Release.Name | join "/")) -}}
{{- fail (printf "the %s %s belongs to the release %s in the namespace %s: %s" $kind $name $release $namespace (index . 5)) -}}
{{- end -}}
{{- end -}}
{{- end }}
