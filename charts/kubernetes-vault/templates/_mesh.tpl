{{/* What the value `mesh` adds to pods and NetworkPolicies: docs/service-mesh.md. */}}

{{/* The annotations that exclude ports from a sidecar. From `root`, `inbound`, `outbound`, and the user's `own`.
A sidecar hides the address of a pod that calls, and Linkerd's tunnel would take the ports past a NetworkPolicy. */}}
{{- define "kubernetes-vault.mesh.annotations" -}}
{{- $names := dict
  "istio" (list "traffic.sidecar.istio.io/excludeInboundPorts" "traffic.sidecar.istio.io/excludeOutboundPorts")
  "linkerd" (list "config.linkerd.io/skip-inbound-ports" "config.linkerd.io/skip-outbound-ports") -}}
{{- $annotations := dict -}}
{{- with get $names (.root.Values.mesh | default "") -}}
{{- $_ := set $annotations (first .) $.inbound -}}
{{- if $.outbound }}{{ $_ := set $annotations (last .) $.outbound }}{{ end -}}
{{- end -}}
{{- /* Istio would point the annotations prometheus.io/* to a port that our NetworkPolicy closes. */ -}}
{{- if eq (.root.Values.mesh | default "") "istio" }}{{ $_ := set $annotations "prometheus.istio.io/merge-metrics" "false" }}{{ end -}}
{{- /* Not `merge`, which would replace an empty value of the user. */ -}}
{{- range $name, $value := .own }}{{ $_ := set $annotations $name $value }}{{ end -}}
{{- /* Not YAML, in which the last value would lose its final line break. */ -}}
{{- toJson $annotations -}}
{{- end }}

{{/* Without this label, the sidecar of a client would send Istio's TLS to a port that no sidecar serves. */}}
{{- define "kubernetes-vault.mesh.labels" -}}
{{- if eq (.Values.mesh | default "") "istio" }}security.istio.io/tlsMode: disabled{{ end -}}
{{- end }}

{{- define "kubernetes-vault.mesh.isAmbient" -}}
{{- if eq (.Values.mesh | default "") "istio-ambient" }}true{{ end -}}
{{- end }}

{{/* One more port of a rule. The ambient mode cannot exclude ports, and sends all of them through its tunnel. */}}
{{- define "kubernetes-vault.mesh.tunnel" -}}
{{- if include "kubernetes-vault.mesh.isAmbient" . }}
        - port: 15008
{{- end }}
{{- end }}

{{/* An ingress rule, from the root and a port. The ambient mode gives the kubelet's probes these source addresses. */}}
{{- define "kubernetes-vault.mesh.probes" -}}
{{- if include "kubernetes-vault.mesh.isAmbient" (first .) }}
    - ports:
        - port: {{ last . }}
      from:
        - ipBlock: { cidr: 169.254.7.127/32 }
        - ipBlock: { cidr: "fd16:9254:7127:1337:ffff:ffff:ffff:ffff/128" }
{{- end }}
{{- end }}

{{/* Egress rules: a sidecar needs its control plane, and a Vault in the mesh is behind the tunnel's port. */}}
{{- define "kubernetes-vault.mesh.egress" -}}
{{- $mesh := .Values.mesh | default "" }}
{{- if eq $mesh "istio" }}
    - ports:
        - port: 15012
      to:
        - namespaceSelector: {}
          podSelector:
            matchLabels: { app: istiod }
{{- else if eq $mesh "linkerd" }}
    # Identity, destination and policy.
    - ports:
        - port: 8080
        - port: 8086
        - port: 8090
      to:
        - namespaceSelector: {}
          podSelector:
            matchExpressions:
              - { key: linkerd.io/control-plane-component, operator: In, values: [identity, destination] }
{{- end }}
{{- with $tunnel := get (dict "istio-ambient" 15008 "linkerd" 4143) $mesh }}
{{- range $.Values.networkPolicy.extraEgress }}
{{- /* A tunnel to any destination would reach all ports of all pods. */}}
{{- with .to }}
    - ports:
        - port: {{ $tunnel }}
      to: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
