# The whole configuration: docs/configuration.md.
vault:
  addr: $VAULT_ADDR
  kubernetesAuth:
    role: kubernetes-vault
kubernetes:
  watchNamespace: "~^team-"
  serviceNamespace: $POD_NAMESPACE
  service: kubernetes-vault
bindings:
  path: /etc/kubernetes-vault/bindings
raft:
  secrets: [$RAFT_SECRET]
prometheus:
  address: ":9090"
