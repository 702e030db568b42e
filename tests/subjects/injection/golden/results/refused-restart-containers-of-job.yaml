refused: |-
  The annotation pod.boostport.com/vault-on-change would run containers again that have finished: remove it, or set restartPolicy: Always. See docs/annotations.md
