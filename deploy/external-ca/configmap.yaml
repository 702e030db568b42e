# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# The controller replaces $NAME with the environment variable NAME. Variables that start with VAULT_ come from the
# Secret kubernetes-vault. Never put a token here: every user who may read ConfigMaps could read it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubernetes-vault
  namespace: kubernetes-vault
data:
  kubernetes-vault.yml: |
    vault:
      # Pods get this address exactly as written, so they must be able to reach it.
      addr: $VAULT_ADDR
      # A renewable, periodic token from a token role; the controller renews it.
      token: $VAULT_TOKEN
      # How long an init container may take to unwrap its secret_id.
      wrappingTTL: 60s
      # The only CA that is trusted to verify Vault, here and in the pods, which get it as ca.crt. It comes from a file,
      # so an attacker on the network cannot replace it.
      tls:
        required: true
        caCert: /tls/vault-ca.crt
    kubernetes:
      # A namespace, or ~ and a regular expression. A pattern needs bindings: docs/bindings.md.
      watchNamespace: "~^team-"
      serviceNamespace: $POD_NAMESPACE
      service: kubernetes-vault
    bindings:
      path: /etc/kubernetes-vault/bindings
    # Running pods call this port for another token: docs/sidecar.md.
    calls:
      address: ":45680"
    raft:
      # How replicas authenticate each other: by the URI kubernetes-vault://NAMESPACE/kubernetes-vault/peer in their
      # certificates. A renewed file is in use ten seconds after the kubelet has updated it.
      tls:
        certFile: /tls/peer.crt
        certKey: /tls/peer.key
        caCert: /tls/ca.crt
    prometheus:
      address: ":9090"
      tls:
        certFile: /tls/metrics.crt
        certKey: /tls/metrics.key
        # Only clients with a certificate from this CA may scrape.
        caCert: /tls/ca.crt
    log:
      level: info
