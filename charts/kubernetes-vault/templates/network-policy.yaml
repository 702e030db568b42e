{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  # Not Egress: the controller connects to each pod that waits.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 45678
        - port: 45679
      from:
        - podSelector:
            matchLabels:
              {{- include "kubernetes-vault.selector" . | nindent 14 }}
    - ports:
        - port: 9090
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ .Values.networkPolicy.prometheusNamespace }}
    {{- if .Values.calls.enabled }}
    - ports:
        - port: 45680
      from:
        {{- if hasPrefix "~" .Values.watchNamespace }}
        # A policy cannot select by a regular expression. The controller refuses pods that it does not watch.
        - namespaceSelector: {}
        {{- else }}
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ .Values.watchNamespace }}
        {{- end }}
    {{- end }}
{{- end }}
