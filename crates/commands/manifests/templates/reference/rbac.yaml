{# Do not improve this directory: it shows that an installation of the Go version keeps working. #}
# The Go version's quick start. Only the API versions and the source of the token are new. It has no security context,
# so Pod Security `restricted` rejects it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
---
# The Go version's permissions. Without Events and EndpointSlices, the controller logs a warning and polls Endpoints.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubernetes-vault
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [endpoints]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kubernetes-vault
roleRef:
  kind: ClusterRole
  name: kubernetes-vault
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: {{ namespace }}
