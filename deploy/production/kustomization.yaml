# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
#   kubectl apply -k deploy/production
#
# Three controllers with TLS everywhere. Vault's PKI issues their certificates.
# `kubernetes-vault init approle --static-token --pki-mount pki` sets it up.
# Needs a Secret `kubernetes-vault-tls` with `vault-ca.crt`, the CA that signed Vault's certificate.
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
