{{- if include "kubernetes-vault.hasController" . }}
{{- if .Values.networkPolicy.enabled }}
{{- /* A policy cannot select by a regular expression. The controller refuses pods that it does not watch. */}}
{{- $namespaces := dict "matchLabels" (dict "kubernetes.io/metadata.name" (include "kubernetes-vault.watchNamespace" .)) }}
{{- $watched := list (dict "namespaceSelector" (hasPrefix "~" (include "kubernetes-vault.watchNamespace" .) | ternary dict $namespaces)) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  # Egress has its own policy, because the chart does not know the addresses of Vault and the API server.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 45678
        - port: 45679
        {{- include "kubernetes-vault.mesh.tunnel" $ }}
      from:
        - podSelector:
            matchLabels:
              {{- include "kubernetes-vault.selector" . | nindent 14 }}
    - ports:
        - port: 9090
        {{- include "kubernetes-vault.mesh.tunnel" $ }}
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote .Values.networkPolicy.prometheusNamespace }}
    {{- if .Values.calls.enabled }}
    - ports:
        - port: 45680
        {{- include "kubernetes-vault.mesh.tunnel" $ }}
      from:
        {{- toYaml $watched | nindent 8 }}
    {{- end }}
    {{- include "kubernetes-vault.mesh.probes" (list . 8080) }}
    {{- if include "kubernetes-vault.mesh.isAmbient" . }}
    {{- range .Values.networkPolicy.extraIngress }}
    - ports:
        - port: 15008
      {{- with .from }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
    {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- with .Values.networkPolicy.extraEgress }}
{{- $name := $.Values.fullnameOverride }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" $ "name" (printf "%s-egress" $name)) | nindent 2 }}
spec:
  # The pod of `helm test` also needs Vault and the API server.
  podSelector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [{{ quote $name }}, {{ $name }}-test]
  policyTypes: [Egress]
  egress:
    - ports:
        - port: 45678
        - port: 45679
        {{- include "kubernetes-vault.mesh.tunnel" $ }}
      to:
        - podSelector:
            matchLabels:
              {{- include "kubernetes-vault.selector" $ | nindent 14 }}
    - ports:
        - port: 50000
        {{- include "kubernetes-vault.mesh.tunnel" $ }}
      to:
        {{- toYaml $watched | nindent 8 }}
    # To any address: some clusters run DNS on each node.
    - ports:
        - { port: 53, protocol: UDP }
        - { port: 53, protocol: TCP }
    {{- include "kubernetes-vault.mesh.egress" $ }}
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
