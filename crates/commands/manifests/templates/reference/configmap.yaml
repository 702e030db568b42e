# The token comes from a Secret. The Go version has it here, where every user who may read ConfigMaps can read it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubernetes-vault
  namespace: {{ namespace }}
data:
  kubernetes-vault.yml: |
    vault:
      addr: {{ vault_addr or "http://vault:8200" }}
      token: $VAULT_TOKEN
    kubernetes:
      watchNamespace: ${KUBERNETES_NAMESPACE}
      serviceNamespace: ${KUBERNETES_NAMESPACE}
      service: kubernetes-vault
    # On port 443, the default. If an unprivileged process cannot bind it, the controller logs a warning and serves no
    # metrics.
    prometheus:
      tls:
        vaultCertBackend: intermediate-ca
        vaultCertRole: kubernetes-vault
