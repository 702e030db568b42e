{{- $definitions := (include "kubernetes-vault-secrets.plan" . | fromJson).definitions -}}
{{- /* A rule with an empty list of names would grant all Secrets. */ -}}
{{- if and $definitions .Values.rbac.create -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "kubernetes-vault-secrets.metadata" (list . "") }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ keys $definitions | sortAlpha | toJson }}
    verbs: [create, list, patch, watch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames:
      {{- range $definitions }}
      - {{ .owner }}
      {{- end }}
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kubernetes-vault-written-secrets]
    verbs: [create, get, patch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "kubernetes-vault-secrets.metadata" (list . "") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "kubernetes-vault-secrets.name" . | quote }}}
subjects:
  - kind: ServiceAccount
    name: {{ include "kubernetes-vault-secrets.account" . | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
