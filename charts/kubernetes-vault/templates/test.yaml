{{- if include "kubernetes-vault.hasController" . }}
{{- /* `lookup` finds nothing in `helm template`, whose output is applied as a whole: the pod would run at once. */}}
{{- if or .Release.IsUpgrade (lookup "v1" "Service" .Release.Namespace "") }}
{{- $name := printf "%s-test" .Values.fullnameOverride }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    # Not the selector's label: the Service would treat this pod as a replica.
    {{- merge (dict "app.kubernetes.io/name" $name) (include "kubernetes-vault.labels" . | fromYaml) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    # Not hook-succeeded: Helm 3 would delete the pod before `helm test --logs` reads its log.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  securityContext:
    {{- toYaml .Values.podSecurityContext | nindent 4 }}
  containers:
    - command: [kubernetes-vault, check]
      args: ["--config=/kubernetes-vault/kubernetes-vault.yml"]
      {{- include "kubernetes-vault.container" . | nindent 6 }}
  {{- include "kubernetes-vault.pod" . | nindent 2 }}
{{- end }}
{{- end }}
