# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
#   kubectl apply -k deploy/external-ca
#
# Like production, with certificates from your own CA: docs/other-installations.md creates them. Needs a Secret
# `kubernetes-vault-tls` with `ca.crt`, `vault-ca.crt`, `metrics.crt`, `metrics.key`, `peer.crt` and `peer.key`.
# Needs a Secret `kubernetes-vault` in kubernetes-vault with the keys `addr` and `token`.
# Needs a ConfigMap `kubernetes-vault-bindings`, which says which pods may have which AppRoles: docs/bindings.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - namespace.yaml
  - rbac.yaml
  - configmap.yaml
  - priority-class.yaml
  - network-policy.yaml
  - disruption-budget.yaml
  - statefulset.yaml
