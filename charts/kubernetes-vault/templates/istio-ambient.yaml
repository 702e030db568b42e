{{- if include "kubernetes-vault.mesh.isAmbient" . }}
{{- if include "kubernetes-vault.hasController" . }}
# Pods and Prometheus may be outside of the mesh. The NetworkPolicy and our own TLS guard these ports, as without one.
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" .) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  portLevelMtls:
    "9090": { mode: PERMISSIVE }
    "45680": { mode: PERMISSIVE }
{{- if .Values.networkPolicy.enabled }}
---
# The tunnel reaches all ports, so this repeats the NetworkPolicy inside of it. Only its clients have a principal.
apiVersion: security.istio.io/v1
kind: AuthorizationPolicy
metadata:
  {{- include "kubernetes-vault.metadata" (dict "root" .) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kubernetes-vault.selector" . | nindent 6 }}
  action: DENY
  rules:
    - from:
        - source:
            principals: ["*"]
            notPrincipals: [{{ printf "*/ns/%s/sa/%s" .Release.Namespace (include "kubernetes-vault.account" .) | quote }}]
      to:
        - operation:
            ports: ["45678", "45679"]
    {{- /* A rule of extraIngress may admit other clients, and no policy of the user could lift a DENY. */}}
    {{- if not .Values.networkPolicy.extraIngress }}
    - from:
        - source:
            principals: ["*"]
            notNamespaces: [{{ quote .Values.networkPolicy.prometheusNamespace }}]
      to:
        - operation:
            ports: ["8080", "9090"]
    {{- end }}
{{- end }}
{{- end }}
{{- if .Values.watcher.enabled }}
---
apiVersion: security.istio.io/v1
kind: PeerAuthentication
metadata:
  {{- include "kubernetes-vault.watcher.metadata" (dict "root" .) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "kubernetes-vault.watcher.selector" . | nindent 6 }}
  mtls:
    mode: PERMISSIVE
{{- end }}
{{- end }}
