{{- $plan := include "kubernetes-vault-secrets.plan" . | fromJson -}}
{{- /* A name without the release lets Helm refuse a second release for the same Secret. */ -}}
{{- range $name, $definition := $plan.definitions }}
---
apiVersion: v1
kind: ConfigMap
{{ include "kubernetes-vault-secrets.metadata" (list $ $definition.owner) }}
{{- /* The rollback of a failed release must not delete a Secret that was there before. */}}
{{- if $definition.keep }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end }}
data:
  purpose: This ConfigMap owns the Secret {{ $name }}, so Kubernetes deletes that Secret together with it.
{{- end }}
{{- with $plan.texts }}
---
apiVersion: v1
kind: ConfigMap
{{ include "kubernetes-vault-secrets.metadata" (list $ "") }}
  annotations: {pod.boostport.com/vault-references: allowed}
data:
  {{- /* JSON keeps each line break at the end of a text. YAML would take an unescaped U+0085 for one. */}}
  {{- range $key, $text := . }}
  {{ toJson $key }}: {{ toJson $text | replace "\u0085" "\\u0085" }}
  {{- end }}
{{- end }}
