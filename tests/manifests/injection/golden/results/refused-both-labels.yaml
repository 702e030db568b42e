refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: A pod has one login, but this one has the labels vault-approle and vault-role: remove one. See docs/label.md
