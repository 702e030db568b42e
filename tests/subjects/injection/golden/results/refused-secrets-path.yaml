refused: |-
  The annotation pod.boostport.com/vault-secrets-path has a quote, or a space at the start or the end of a name: remove it. See docs/annotations.md
