#   kubectl apply -k {{ "deploy/sample-app/" ~ mode }}
#
# An application that logs a secret from Vault. Needs a Secret `{{ secret }}` in {{ namespace }} with the key `role-id`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [deployment.yaml]
