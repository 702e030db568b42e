{{- /* The policies that see the objects of others: docs/annotations.md. */ -}}
{{- $login := include "kubernetes-vault.login" . | fromJson -}}
{{- $hasApproles := include "kubernetes-vault.validates" . -}}
{{- if or $hasApproles $login.enabled -}}
{{- /* Before the lookups below, which fail without that API. */ -}}
{{- include "kubernetes-vault.needsValidatingPolicies" (list . (empty $hasApproles | ternary "serviceAccountLogin.enabled" "injection.validation.enabled")) -}}
{{- $ignores := eq .Values.injection.missingLabel "ignore" -}}
{{- $off := compact (list (and (not $hasApproles) "vault-approle") (and (not $login.enabled) "vault-role")) -}}
{{- $restarts := .Values.restarts.enabled -}}
{{- $settings := dict
  "ignoresReferences" $ignores
  "loginsOff" $off
  "loginsOfOthers" (.Values.injection.loginsOfOthers | default list)
  "store" ((.Values.installation).store | default "" | trimSuffix "/")
  "restartsFor" (compact (list (and $restarts "vault-approle") (and $restarts $login.rolesHaveAudience "vault-role"))) -}}

{{- include "kubernetes-vault.workloadPolicy" (dict
  "root" .
  "name" "workloads"
  "files" (list "injection/workloads.yaml")
  "action" "Deny"
  "skipsPodsAt" "*"
  "labels" $off
  "seesLabelledPodsAt" "CREATE"
  "settings" (merge (dict "refuses" true) $settings)) -}}

{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "tokens"
  "files" (list "policies/tokens.yaml")
  "binding" (dict "validationActions" (list "Deny"))
  "settings" dict) -}}

{{- if not $ignores -}}
{{- include "kubernetes-vault.workloadPolicy" (dict
  "root" .
  "name" "warnings"
  "files" (list "injection/workloads.yaml" "policies/advice.yaml")
  "action" "Warn"
  "skipsPodsAt" "UPDATE"
  "labels" (list "vault-approle" "vault-role")
  "seesLabelledPodsAt" "UPDATE"
  "settings" (set (deepCopy $settings) "refuses" false)) -}}

{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "helm-objects"
  "files" (list "injection/helm-objects.yaml")
  "binding" (dict "validationActions" (list "Deny"))
  "settings" dict) -}}

{{- $marked := dict "matchLabels" (dict "pod.boostport.com/vault-references" "allowed") -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "secret-readers"
  "files" (list "policies/secret-readers.yaml")
  "copies" (list
    (dict "files" (list "injection/workloads.yaml")
      "names" (list "subject" "containers" "isOurs" "isUsersOwn" "isOnPurpose" "isOfBankVaults"))
    (dict "files" (list "injection/helm-objects.yaml") "names" (list "keys") "prefix" "secret_"
      "replaced" (dict "isSecret" "true" "objects" "[dyn(params)]")))
  "binding" (dict "validationActions" (list "Deny") "paramRef" (dict "selector" $marked "parameterNotFoundAction" "Allow"))
  "settings" (dict "refuses" true)) -}}
{{- end -}}
{{- end }}
