refused: |-
  Line 1 of vault-secret-env has a comment, which would become a part of the value: move it to a line of its own, or put the value in quotes. See docs/annotations.md
