# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# A ClusterRole, because a regular expression selects the namespaces, and Kubernetes cannot grant permissions that way.
# If one namespace is enough, --watch-namespace with its name makes this a Role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubernetes-vault-kubernetes-vault
rules:
  # To see which init containers wait.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # To write Events on pods. Without this permission, the controller logs that once and continues.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Only this ConfigMap, with which pods verify the controller.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kubernetes-vault-ca]
    verbs: [create, patch, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kubernetes-vault-kubernetes-vault
roleRef:
  kind: ClusterRole
  name: kubernetes-vault-kubernetes-vault
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: kubernetes-vault
---
# To verify the tokens of pods that the cluster's published keys cannot verify.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubernetes-vault-kubernetes-vault:token-review
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kubernetes-vault-kubernetes-vault:token-review
roleRef:
  kind: ClusterRole
  name: kubernetes-vault-kubernetes-vault:token-review
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: kubernetes-vault
