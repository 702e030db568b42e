{{- if include "kubernetes-vault.hasController" . }}
{{- $account := include "kubernetes-vault.account" . }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "name" $account "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
{{- end }}
{{- if .Values.rbac.create }}
{{- $name := .Values.fullnameOverride }}
{{- $isPattern := hasPrefix "~" (include "kubernetes-vault.watchNamespace" .) }}
{{- /* Kubernetes cannot grant permissions for a regular expression, so that needs a ClusterRole. Each installation has its own. */}}
{{- $pods := dict
  "kind" (ternary "ClusterRole" "Role" $isPattern)
  "name" (ternary (printf "%s-%s" $name .Release.Namespace) $name $isPattern)
  "namespace" (ternary "" (include "kubernetes-vault.watchNamespace" .) $isPattern)
  "rules" (list
    (dict "apiGroups" (list "") "resources" (list "pods") "verbs" (list "list" "watch"))
    (dict "apiGroups" (list "events.k8s.io") "resources" (list "events") "verbs" (list "create" "patch"))
    (dict "apiGroups" (list "") "resources" (list "configmaps") "resourceNames" (list (printf "%s-ca" $name))
      "verbs" (list "create" "patch" "list" "watch"))) }}
{{- if .Values.restarts.enabled }}
{{- $_ := set $pods "rules" (concat $pods.rules (list
  (dict "apiGroups" (list "apps") "resources" (list "replicasets") "verbs" (list "get"))
  (dict "apiGroups" (list "apps") "resources" (list "daemonsets" "deployments" "statefulsets") "verbs" (list "get" "patch")))) }}
{{- if .Values.restarts.rollouts }}
{{- $_ := set $pods "rules" (append $pods.rules
  (dict "apiGroups" (list "argoproj.io") "resources" (list "rollouts") "verbs" (list "get" "patch"))) }}
{{- end }}
{{- end }}
{{- /* To find the other replicas, and to see whether one that does not answer is running. */}}
{{- $peers := dict
  "kind" "Role"
  "name" (printf "%s-peers" $name)
  "namespace" .Release.Namespace
  "rules" (list
    (dict "apiGroups" (list "discovery.k8s.io") "resources" (list "endpointslices") "verbs" (list "list" "watch"))
    (dict "apiGroups" (list "") "resources" (list "endpoints") "resourceNames" (list $name) "verbs" (list "get"))
    (dict "apiGroups" (list "") "resources" (list "pods") "verbs" (list "list"))) }}
{{- $roles := list $pods $peers }}
{{- if regexMatch `"\{annotation\}"|"namespaceLabels":` (toJson .Values.bindings) }}
{{- $roles = append $roles (dict
  "kind" "ClusterRole"
  "name" (printf "%s-%s:namespaces" $name .Release.Namespace)
  "namespace" ""
  "rules" (list (dict "apiGroups" (list "") "resources" (list "namespaces") "verbs" (list "list" "watch")))) }}
{{- end }}
{{- if .Values.rbac.tokenReview }}
{{- $roles = append $roles (dict
  "kind" "ClusterRole"
  "name" (printf "%s-%s:token-review" $name .Release.Namespace)
  "namespace" ""
  "rules" (list (dict "apiGroups" (list "authentication.k8s.io") "resources" (list "tokenreviews") "verbs" (list "create")))) }}
{{- end }}
{{- range $role := $roles }}
{{- range $kind := list $role.kind (printf "%sBinding" $role.kind) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" $ "name" $role.name "namespace" $role.namespace) | nindent 2 }}
{{- if eq $kind $role.kind }}
rules:
  {{- toYaml $role.rules | nindent 2 }}
{{- else }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $role.kind }}
  name: {{ quote $role.name }}
subjects:
  - kind: ServiceAccount
    name: {{ quote $account }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
