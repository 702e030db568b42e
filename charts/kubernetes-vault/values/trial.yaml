# For a trial: one replica, a cluster with one node, and a Vault that may lack TLS.
replicaCount: 1
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: []
config:
  vault:
    tls: {required: false}
