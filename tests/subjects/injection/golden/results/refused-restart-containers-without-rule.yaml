refused: |-
  vault-on-change: restart-containers needs Kubernetes 1.36, and the rule RestartAllContainers on the sidecar. Write restart. See docs/rotation.md
