refused: |-
  The annotation pod.boostport.com/vault-memory must be 8Mi or more, such as 64Mi. See docs/annotations.md
