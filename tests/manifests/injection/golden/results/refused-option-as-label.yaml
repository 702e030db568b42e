refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: The label pod.boostport.com/vault-keep is unknown: only vault-approle is a label, and all options are annotations. See docs/label.md
