{{- if include "kubernetes-vault.hasController" . }}
apiVersion: v1
kind: Service
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "annotations" .Values.service.annotations) | nindent 2 }}
spec:
  clusterIP: None
  # Replicas find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "kubernetes-vault.selector" . | nindent 4 }}
  ports:
    - name: metrics
      port: 9090
      protocol: TCP
    - name: gossip
      port: 45678
      protocol: TCP
    - name: raft
      port: 45679
      protocol: TCP
    {{- /* Istio sends its TLS to a listed port. Without `mesh`, the user may have excluded the port from the sidecar. */}}
    {{- if and .Values.calls.enabled .Values.mesh }}
    # A service mesh may allow only the ports that a Service lists.
    - name: calls
      port: 45680
      protocol: TCP
    {{- end }}
{{- end }}
