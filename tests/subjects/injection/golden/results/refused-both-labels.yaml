refused: |-
  A pod has one login, but this one has the labels vault-approle and vault-role: remove one. See docs/annotations.md
