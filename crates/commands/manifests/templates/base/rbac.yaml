# The controller's permissions in its own namespace. It cannot read Secrets or change pods, in any namespace.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
---
# To find its peers, and to see whether a peer that does not answer is running. With only `endpoints: get`, the
# controller polls Endpoints instead, waits for peers that are down, and logs that once.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kubernetes-vault-peers
  namespace: {{ namespace }}
rules:
  # Kubernetes generates their names, so resourceNames cannot narrow this.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # Only those of its own Service: for the gauge of discovered nodes, and as a fallback.
  - apiGroups: [""]
    resources: [endpoints]
    resourceNames: [kubernetes-vault]
    verbs: [get]
  # So that it does not wait for a peer whose container is not running.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kubernetes-vault-peers
  namespace: {{ namespace }}
roleRef:
  kind: Role
  name: kubernetes-vault-peers
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: {{ namespace }}
