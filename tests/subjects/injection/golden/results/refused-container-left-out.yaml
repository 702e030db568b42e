refused: |-
  The variable TITLE of the container step has a reference, but vault-containers leaves that container out: add it there, or give vault-secret-env the line step/TITLE=PATH#KEY. If the text is from outside, set vault-literal-env: "true". See docs/annotations.md
