refused: |-
  pods "web" is forbidden: ValidatingAdmissionPolicy 'golden-kubernetes-vault-validation' with binding 'golden-kubernetes-vault-validation' denied request: The annotation pod.boostport.com/vault-approle must name an AppRole, such as team-shop.db: up to 253 letters, digits and "_", with "-" and "." inside. See docs/label.md
