refused: |-
  A pod with its own init container also needs pod.boostport.com/vault-approle as an annotation: add it. See docs/annotations.md
