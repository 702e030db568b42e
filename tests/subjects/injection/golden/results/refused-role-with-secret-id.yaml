refused: |-
  Only an AppRole has a secret_id: set vault-credentials to token or none, or use the label vault-approle. See docs/annotations.md
