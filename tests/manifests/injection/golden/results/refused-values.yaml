refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: The annotation pod.boostport.com/vault-memory must be 8Mi or more, such as 64Mi. See docs/label.md
