# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
#   kubectl apply -k deploy/replicated
#
# Three controllers, which authenticate each other with a key derived from the token. If the quick start is running,
# delete its Deployment first: this profile uses a StatefulSet instead.
# Needs a Secret `kubernetes-vault` in kubernetes-vault with the keys `addr` and `token`.
# Needs a ConfigMap `kubernetes-vault-bindings`, which says which pods may have which AppRoles: docs/bindings.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - namespace.yaml
  - rbac.yaml
  - configmap.yaml
  - disruption-budget.yaml
  - statefulset.yaml
