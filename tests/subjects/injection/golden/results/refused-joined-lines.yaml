refused: |-
  Line 1 of vault-secret-env seems to contain the next line: in YAML, start the annotation with | in place of >. If the line is right, set vault-unresolved-references: ignore. See docs/annotations.md
