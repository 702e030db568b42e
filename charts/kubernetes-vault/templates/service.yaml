{{- if include "kubernetes-vault.hasController" . }}
apiVersion: v1
kind: Service
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" . "annotations" (.Values.service).annotations) | nindent 2 }}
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
    {{- /* Once it is listed, Istio sends its TLS there. A port that the user has excluded without `mesh` cannot take that. */}}
    {{- $annotations := .Values.podAnnotations | default dict }}
    {{- $excluded := dig "traffic.sidecar.istio.io/excludeInboundPorts" "" $annotations | toString }}
    {{- $included := dig "traffic.sidecar.istio.io/includeInboundPorts" "*" $annotations | toString }}
    {{- $isExcluded := or (contains "45680" $excluded) (not (regexMatch "[*]|45680" $included)) }}
    {{- if and .Values.calls.enabled (or .Values.mesh (not $isExcluded)) }}
    # A service mesh may allow only the ports that a Service lists.
    - name: calls
      port: 45680
      protocol: TCP
    {{- end }}
{{- end }}
