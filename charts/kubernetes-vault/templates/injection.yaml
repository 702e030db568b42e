{{- /* The defaults of values.yaml are repeated here, for `helm upgrade --reuse-values` from a chart without them. */ -}}
{{- $values := .Values.injection | default dict -}}
{{- $validation := ($values.validation).enabled -}}
{{- if kindIs "invalid" $validation }}{{ $validation = $values.enabled }}{{ end -}}
{{- $audience := printf "kubernetes-vault://%s/%s" .Release.Namespace .Values.fullnameOverride -}}

{{- if $values.enabled -}}
{{- $image := merge (deepCopy ($values.image | default dict)) (dict "repository" "localhost/kubernetes-vault/init" "pullPolicy" "IfNotPresent") -}}
{{- $resources := dict "requests" (dict "cpu" "10m" "memory" "8Mi") "limits" (dict "cpu" "250m" "memory" "64Mi") -}}
{{- if not (include "kubernetes-vault.hasIdentity" .) -}}
{{- fail "injection.enabled: labelled pods authenticate the controller, which has no certificate without vault.token; set config.raft.secrets or config.raft.tls" -}}
{{- end -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "MutatingAdmissionPolicy"
  "version" (include "kubernetes-vault.injectionVersion" .)
  "name" "injection"
  "files" "injection/mutating**.yaml"
  "binding" dict
  "settings" (dict
    "audience" $audience
    "caConfigMap" (printf "%s-ca" .Values.fullnameOverride)
    "calls" (.Values.calls.enabled | default false)
    "env" ($values.env | default list)
    "image" (include "kubernetes-vault.image" (dict "root" . "image" $image))
    "imagePullPolicy" $image.pullPolicy
    "imagePullSecrets" ($values.imagePullSecrets | default list)
    "resources" ($values.resources | default $resources)
    "roleIdConfigMap" ($values.roleIdConfigMap | default "kubernetes-vault-role-ids")
    "unresolvedReferences" ($values.unresolvedReferences | default "warn")
    "validation" $validation)) -}}
{{- end -}}

{{- if $validation -}}
{{- $apis := .Capabilities.APIVersions -}}
{{- if and ($apis.Has "v1/Pod") (not ($apis.Has "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy")) -}}
{{- fail "injection.validation.enabled: this cluster has no ValidatingAdmissionPolicy, which needs Kubernetes 1.30; set this value to false" -}}
{{- end -}}
{{- /* It stays after `helm uninstall`: otherwise labelled pods would then start with "vault:..." as their password. */ -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "validation"
  "files" "injection/validating.yaml"
  "annotations" (dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false")
  "binding" (dict "validationActions" (list "Deny"))
  "settings" (dict "audience" $audience)) -}}
{{- end }}
