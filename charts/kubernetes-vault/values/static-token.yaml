# Three controllers with TLS everywhere. Their certificates are issued by Vault's PKI. Needs a Secret
# `kubernetes-vault-tls` with `vault-ca.crt`, the CA that signed Vault's certificate.
#
# This file has no bindings. Add your own, or team-bindings.yaml.
config:
  vault:
    tls: {caCert: /tls/vault-ca.crt}
  raft:
    tls: {vaultCertBackend: pki, vaultCertRole: kubernetes-vault-peer}
  prometheus:
    tls: {vaultCertBackend: pki, vaultCertRole: kubernetes-vault-metrics, vaultCABackends: [pki]}
tls:
  existingSecret: kubernetes-vault-tls
# Never two on one node: losing a node then costs one replica, and the other two are a majority.
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/name: "{name}"}}
