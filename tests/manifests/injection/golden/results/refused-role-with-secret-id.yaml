refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-role-validation' with binding 'golden-kubernetes-vault-role-validation' denied request: Only an AppRole has a secret_id: set vault-credentials to token or none, or use the label vault-approle. See docs/label.md
