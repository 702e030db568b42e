# Three controllers with TLS everywhere, and certificates from your own CA. Needs a Secret `kubernetes-vault-tls` with
# `vault-ca.crt` and the files that docs/other-installations.md creates.
#
# This file has no bindings. Add your own, or team-bindings.yaml.
config:
  vault:
    tls: {caCert: /tls/vault-ca.crt}
  raft:
    tls: {certFile: /tls/peer.crt, certKey: /tls/peer.key, caCert: /tls/ca.crt}
  prometheus:
    tls: {certFile: /tls/metrics.crt, certKey: /tls/metrics.key, caCert: /tls/ca.crt}
tls:
  existingSecret: kubernetes-vault-tls
# Never two on one node: losing a node then costs one replica, and the other two are a majority.
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/hostname
        labelSelector: {matchLabels: {app.kubernetes.io/name: "{name}"}}
