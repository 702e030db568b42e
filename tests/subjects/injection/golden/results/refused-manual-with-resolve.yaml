refused: |-
  The annotation vault-resolve has no effect, because the pod has its own init container. Remove that init container, or use a secret file. See docs/annotations.md
