refused: |-
  The variable TITLE of the container step has a reference, and a pipeline may put text from outside there: set vault-literal-env: "true" and use vault-secret-env, or "false" if all text is your own. See docs/annotations.md
