refused: |-
  Line 1 of vault-secret-env is not valid: write [CONTAINER/]VARIABLE=PATH#KEY, such as PASSWORD=secret/shop/db#password. Line 2 of vault-secret-env names no container of the pod: choose from app. Line 4 of vault-secret-env repeats the variable of an earlier line: keep one. See docs/annotations.md
