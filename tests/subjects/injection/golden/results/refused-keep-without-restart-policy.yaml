refused: |-
  The sidecar vault-keep lacks restartPolicy: Always, so the pod would never start. A mutating webhook that was built before Kubernetes 1.28 removes this field: upgrade that webhook, or exempt the pod from it. See docs/annotations.md
