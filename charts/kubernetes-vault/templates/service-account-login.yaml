{{- $values := include "kubernetes-vault.login" . | fromJson -}}
{{- if $values.enabled -}}
{{- $match := .Files.Get "policies/service-account-match.yaml" | fromYaml -}}

{{- if $values.injection -}}
{{- if eq ($values.audience | default "") (include "kubernetes-vault.audience" .) -}}
{{- fail "serviceAccountLogin.audience is that of the controller, which could then log in as any pod: use another one" -}}
{{- end -}}
{{- $variables := dict "VAULT_ADDR" .Values.vault.addr "VAULT_AUTH_MOUNT" $values.mount "VAULT_NAMESPACE" $values.vaultNamespace -}}
{{- $sources := list -}}
{{- with $values.caConfigMap.name -}}
{{- $item := dict "key" $values.caConfigMap.key "path" "vault-ca.crt" -}}
{{- $sources = list (dict "configMap" (dict "name" . "items" (list $item))) -}}
{{- $_ := set $variables "VAULT_CACERT" "/var/run/secrets/vault-login/vault-ca.crt" -}}
{{- else -}}
{{- $_ := set $variables "VAULT_CACERT_BYTES" (.Values.vault.caCert | replace "$" "$$") -}}
{{- end -}}
{{- $env := .Values.injection.env | default list -}}
{{- range $env }}{{ $_ := unset $variables .name }}{{ end -}}
{{- if and (hasKey $variables "VAULT_ADDR") (not .Values.vault.addr) -}}
{{- fail "vault.addr is missing: with serviceAccountLogin.enabled, pods connect to Vault by themselves, and need its address" -}}
{{- end -}}
{{- $isOurs := has $values.audience (list "kubernetes-vault-applications" "kubernetes-vault-login") -}}
{{- /* The path `kubernetes` tells nothing: with JWT auth there, no pod would start with the long token. */ -}}
{{- if not (or $values.method $isOurs (eq (get $variables "VAULT_AUTH_MOUNT") "jwt")) -}}
{{- fail "serviceAccountLogin.method is missing: set it to kubernetes or jwt, as `vault auth list` shows for the mount. If pods use both, set jwt" -}}
{{- end -}}
{{- $isKubernetesAuth := eq ($values.method | default "") "kubernetes" -}}
{{- if and $isOurs $isKubernetesAuth -}}
{{- fail (printf "serviceAccountLogin.method is kubernetes, but the audience %s belongs to JWT auth: delete serviceAccountLogin.method" $values.audience) -}}
{{- end -}}
{{- if $isKubernetesAuth }}{{ $_ := set $variables "VAULT_AUTH_METHOD" "kubernetes" }}{{ end -}}
{{- range $name, $value := $variables }}{{ if $value }}{{ $env = append $env (dict "name" $name "value" $value) }}{{ end }}{{ end -}}
{{- include "kubernetes-vault.mutatingPolicy" (dict
  "root" .
  "name" "role-injection"
  "login" "policies/service-account-login.yaml"
  "overrides" $match.mutating
  "templates" (dict "name" "role-templates" "label" "vault-role" "marker" "vault-login-container")
  "settings" (dict
    "calls" (and .Values.controller.enabled .Values.calls.enabled $values.rolesHaveAudience | default false)
    "env" $env
    "isKubernetesAuth" $isKubernetesAuth
    "loginAudience" ($values.audience | default "")
    "vaultCaSources" $sources)) -}}
{{- end -}}

{{- include "kubernetes-vault.needsValidatingPolicies" (list . "serviceAccountLogin.enabled") -}}
{{- include "kubernetes-vault.validatingPolicy" (dict
  "root" . "name" "role-validation" "label" "vault-role" "marker" "vault-login-container" "overrides" $match.validating) -}}
{{- end }}
