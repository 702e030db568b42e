refused: |-
  The label pod.boostport.com/vault-keep is unknown: only vault-approle is a label, and all options are annotations. See docs/annotations.md
