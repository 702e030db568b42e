# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md
# The controller replaces $NAME with the environment variable NAME. Variables that start with VAULT_ come from the
# Secret kubernetes-vault. Never put a token here: every user who may read ConfigMaps could read it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubernetes-vault
  namespace: team-a
data:
  kubernetes-vault.yml: |
    vault:
      # Pods get this address exactly as written, so they must be able to reach it.
      # Over http://, tokens are sent unencrypted: for a trial only. Otherwise use production or external-ca.
      addr: $VAULT_ADDR
      # A renewable, periodic token from a token role; the controller renews it.
      token: $VAULT_TOKEN
      # How long an init container may take to unwrap its secret_id.
      wrappingTTL: 60s
    kubernetes:
      # A plain name: only this namespace is served, and a Role in it is enough. Without enforced bindings, every pod
      # in it may have every AppRole that the controller's Vault policy covers.
      watchNamespace: $POD_NAMESPACE
      serviceNamespace: $POD_NAMESPACE
      service: kubernetes-vault
    prometheus:
      # The default is port 80, which an unprivileged process cannot bind everywhere.
      address: ":9090"
    log:
      level: info
