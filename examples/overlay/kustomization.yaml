# Your own configuration on top of deploy/: see docs/other-installations.md#your-own-configuration. The Secret has the key
# raft-secret instead of token.
resources: [../../deploy/replicated]
images:
  - {name: localhost/kubernetes-vault/controller, newName: registry.example/kubernetes-vault/controller, newTag: 0.11.0}
# The ConfigMap gets a hash in its name, so each change to the file restarts the replicas. That needs a name that deploy/
# does not use.
configMapGenerator:
  - {name: kubernetes-vault-own, namespace: kubernetes-vault, files: [kubernetes-vault.yml]}
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: kubernetes-vault, namespace: kubernetes-vault}
      spec:
        template:
          spec:
            volumes: [{name: config, configMap: {name: kubernetes-vault-own}}]
            containers:
              - name: kubernetes-vault
                env:
                  - {name: VAULT_TOKEN, $patch: delete}
                  - {name: RAFT_SECRET, valueFrom: {secretKeyRef: {name: kubernetes-vault, key: raft-secret}}}
