refused: |-
  Argo Workflows would write a secret to disk, with the variable ARGO_TEMPLATE: set vault-literal-env: "true", and name the secret in vault-secret-env. See docs/annotations.md
