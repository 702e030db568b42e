# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
#   kubectl apply -k deploy/one-namespace
#
# One controller for the pods of its own namespace, with permissions only there: no ClusterRole.
# Needs a Secret `kubernetes-vault` in team-a with the keys `addr` and `token`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: team-a
resources:
  - ../base
  - rbac.yaml
  - configmap.yaml
  - deployment.yaml
