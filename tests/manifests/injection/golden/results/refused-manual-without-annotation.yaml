refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: A pod with its own init container also needs pod.boostport.com/vault-approle as an annotation: add it. See docs/label.md
