# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
#   kubectl apply -k deploy/sample-app/token
#
# An application that logs a secret from Vault. Needs a Secret `sample-app` in default with the key `role-id`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [deployment.yaml]
