# The objects that all installations except `reference` share. Do not apply it on its own.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [rbac.yaml, service.yaml]
