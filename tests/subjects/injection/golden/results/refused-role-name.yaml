refused: |-
  The annotation pod.boostport.com/vault-approle must name an AppRole, such as team-shop.db: up to 253 letters, digits and "_", with "-" and "." inside. See docs/annotations.md
