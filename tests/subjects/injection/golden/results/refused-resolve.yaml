refused: |-
  vault-resolve names secret/typo, which the pod does not read: remove it, or choose from secret/db, configmap/web. The projected volume all has a source of vault-resolve, so its other sources would get no updates: add configmap/web to vault-resolve, or move them to a volume of their own. See docs/annotations.md
