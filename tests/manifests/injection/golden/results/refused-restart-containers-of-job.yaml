refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: The annotation pod.boostport.com/vault-on-change would run containers again that have finished: remove it, or set restartPolicy: Always. See docs/label.md
