# The controller replaces $NAME with the environment variable NAME. Variables that start with VAULT_ come from the
# Secret {{ secret }}. Never put a token here: every user who may read ConfigMaps could read it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ config_map }}
  namespace: {{ namespace }}
data:
  kubernetes-vault.yml: |
    vault:
      # Pods get this address exactly as written, so they must be able to reach it.
      {% if not has_tls %}
      # Over http://, tokens are sent unencrypted: for a trial only. Otherwise use production or external-ca.
      {% endif %}
      addr: {{ vault_addr or "$VAULT_ADDR" }}
      # A renewable, periodic token from a token role; the controller renews it.
      token: $VAULT_TOKEN
      # How long an init container may take to unwrap its secret_id.
      wrappingTTL: 60s
      {% if has_tls %}
      # The only CA that is trusted to verify Vault, here and in the pods, which get it as ca.crt. It comes from a file,
      # so an attacker on the network cannot replace it.
      tls:
        required: true
        caCert: /tls/vault-ca.crt
      {% endif %}
    kubernetes:
      {% if single_namespace %}
      # A plain name: only this namespace is served, and a Role in it is enough. Without enforced bindings, every pod
      # in it may have every AppRole that the controller's Vault policy covers.
      {% else %}
      # A namespace, or ~ and a regular expression. A pattern needs bindings: docs/bindings.md.
      {% endif %}
      {# Unlike a name, the variable stays correct when Kustomize moves the objects to another namespace. #}
      watchNamespace: {{ "$POD_NAMESPACE" if watch_namespace == namespace else watch_namespace }}
      serviceNamespace: $POD_NAMESPACE
      service: kubernetes-vault
    {% if bindings %}
    bindings:
      path: /etc/kubernetes-vault/bindings
    {% endif %}
    {% if calls %}
    # Running pods call this port for another token: docs/sidecar.md.
    calls:
      address: ":45680"
    {% endif %}
    {% if profile == "production" %}
    raft:
      # How replicas authenticate each other: with certificates from a PKI role that only they may use, instead of a key
      # derived from the controller's token.
      tls:
        vaultCertBackend: {{ pki_mount }}
        vaultCertRole: kubernetes-vault-peer
    prometheus:
      address: ":9090"
      tls:
        vaultCertBackend: {{ pki_mount }}
        vaultCertRole: kubernetes-vault-metrics
        # Only clients with a certificate from this mount may scrape: metrics name AppRoles and nodes.
        vaultCABackends: [{{ pki_mount }}]
    {% elif profile == "external-ca" %}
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
    {% else %}
    prometheus:
      # The default is port 80, which an unprivileged process cannot bind everywhere.
      address: ":9090"
    {% endif %}
    log:
      level: info
