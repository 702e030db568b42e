{# The rules here and in base/rbac.yaml must be those that `check` tests: tests/subjects/deploy/permissions.rs. #}
{% if single_namespace %}
{% set kind, name = "Role", "kubernetes-vault" %}
# A Role, because one namespace is served. The controller has permissions only there and in its own namespace.
{% else %}
{# Each installation in a cluster needs its own ClusterRole. #}
{% set kind, name = "ClusterRole", "kubernetes-vault-" ~ namespace %}
# A ClusterRole, because a regular expression selects the namespaces, and Kubernetes cannot grant permissions that way.
# If one namespace is enough, --watch-namespace with its name makes this a Role.
{% endif %}
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ kind }}
metadata:
  name: {{ name }}
  {% if single_namespace %}
  namespace: {{ single_namespace }}
  {% endif %}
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
kind: {{ kind ~ "Binding" }}
metadata:
  name: {{ name }}
  {% if single_namespace %}
  namespace: {{ single_namespace }}
  {% endif %}
roleRef:
  kind: {{ kind }}
  name: {{ name }}
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: {{ namespace }}
{% if token_review %}
{# A separate role, so that an installation for one namespace gains no other permission in the cluster. #}
{% set name = "kubernetes-vault-" ~ namespace ~ ":token-review" %}
---
# To verify the tokens of pods that the cluster's published keys cannot verify.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ name }}
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ name }}
roleRef:
  kind: ClusterRole
  name: {{ name }}
  apiGroup: rbac.authorization.k8s.io
subjects:
  - kind: ServiceAccount
    name: kubernetes-vault
    namespace: {{ namespace }}
{% endif %}
