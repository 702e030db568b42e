{{- /* The installation's id. The client reads it, and a policy refuses the values of another cluster. */ -}}
{{- $own := .Values.installation -}}
{{- if ($own).id -}}
{{- /* No value may change this name, or the values of another cluster would pass. */ -}}
{{- $name := print .Release.Name "-installation" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "name" $name "labels" (dict "kubernetes-vault/installation" "true")) | nindent 2 }}
data:
  {{- dict "name" $own.name "id" $own.id "service" .Values.fullnameOverride "addr" .Values.vault.addr | toYaml | nindent 2 }}
{{- if .Values.injection.validation.enabled }}
{{- /* Helm and Argo CD create a hook before they change anything else. */}}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "name" (print $name "-check") "annotations" $hook) | nindent 2 }}
data:
  {{- dict "id" $own.id "replaces" ($own.replaces | default "") | toYaml | nindent 2 }}
{{- include "kubernetes-vault.needsValidatingPolicies" (list . "injection.validation.enabled") -}}
{{- $spec := .Files.Get "policies/installation.yaml" | fromYaml -}}
{{- $_ := set $spec.matchConstraints.namespaceSelector "matchLabels" (dict "kubernetes.io/metadata.name" .Release.Namespace) -}}
{{- $_ := set (first $spec.matchConstraints.resourceRules) "resourceNames" (list (print $name "-check")) -}}
{{- include "kubernetes-vault.policy" (dict
  "root" .
  "kind" "ValidatingAdmissionPolicy"
  "version" "v1"
  "name" "installation"
  "files" (list "policies/installation.yaml")
  "overrides" (dict "matchConstraints" $spec.matchConstraints)
  "binding" (dict "validationActions" (list "Deny"))
  "settings" (dict "id" $own.id "name" $own.name)) -}}
{{- end }}
{{- end }}
