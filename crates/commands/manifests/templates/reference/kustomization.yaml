#   kubectl apply -k deploy/reference
#
# The Go version's quick start, with current API versions. Needs a Secret `{{ secret }}` in {{ namespace }} with the key
# `token`, and in Vault a PKI mount `intermediate-ca` with a role `kubernetes-vault`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [rbac.yaml, service.yaml, configmap.yaml, deployment.yaml]
