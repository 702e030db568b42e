refused: |-
  The annotation pod.boostport.com/vault-on-change has a URL, but only files can be reloaded: write restart. With hostNetwork, the URL in vault-on-change would reach the node: write restart. See docs/annotations.md
