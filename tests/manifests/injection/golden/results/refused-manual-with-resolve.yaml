refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: The annotation vault-resolve has no effect, because the pod has its own init container. Remove that init container, or use a secret file. See docs/label.md
