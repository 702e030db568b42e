{{- if .Values.watcher.enabled }}
{{- $name := include "kubernetes-vault.watcher.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" .) | nindent 2 }}

{{- if .Values.rbac.create }}
{{- $role := include "kubernetes-vault.watcher.role" . }}
{{- $namespaces := include "kubernetes-vault.watcher.namespaces" . | splitList "," }}
{{- range include "kubernetes-vault.watcher.deletedNamespaces" . | splitList "," }}
{{- $namespaces = without $namespaces . }}
{{- end }}
{{- range $namespace := $namespaces }}
{{- $kind := eq $namespace "*" | ternary "ClusterRole" "Role" }}
{{- $metadata := include "kubernetes-vault.watcher.metadata" (dict "root" $ "name" $role "namespace" (trimPrefix "*" $namespace)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch{{ if $.Values.watcher.refresh }}, patch{{ end }}]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  {{- $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $kind }}
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- end }}

{{- if .Values.watcher.refresh }}
{{- include "kubernetes-vault.needsValidatingPolicies" (list . "watcher.refresh") }}
{{- $user := printf "system:serviceaccount:%s:%s" .Release.Namespace $name }}
{{- $condition := dict "name" "is-the-watcher" "expression" (printf "request.userInfo.username == %+q" $user) }}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "watcher"
  "files" (list "policies/watcher.yaml")
  "overrides" (dict "matchConditions" (list $condition))
  "binding" (dict "validationActions" (list "Deny"))
  "settings" dict) }}
{{- end }}
{{- end }}
