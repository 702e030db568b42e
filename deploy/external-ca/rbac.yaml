# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# A ClusterRole, since namespaces are matched by a regular expression, and Kubernetes cannot grant rights that way. If
# one namespace is enough, --watch-namespace with its name makes this a Role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kubernetes-vault-kubernetes-vault
rules:
  # To see which init containers wait.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # To report on the pod what happened. Without this right, the controller logs that once and continues.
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
