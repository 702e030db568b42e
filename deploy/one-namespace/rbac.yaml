# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# A Role, because one namespace is served. The controller has permissions only there and in its own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kubernetes-vault
  namespace: team-a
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
kind: RoleBinding
metadata:
  name: kubernetes-vault
  namespace: team-a
roleRef:
  kind: Role
  name: kubernetes-vault
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: team-a
