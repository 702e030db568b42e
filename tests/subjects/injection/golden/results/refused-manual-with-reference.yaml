refused: |-
  The variable PASSWORD of the container app would get a vault: reference as its value, because the pod has its own init container, or a webhook added the variable. Remove that init container, or use a secret file. See docs/annotations.md
