# What kind/mesh/run adds to the values of an installation.
restarts:
  enabled: true
serviceAccountLogin:
  enabled: true
  mount: kubernetes-vault-jwt
  audience: kubernetes-vault-applications
  rolesHaveAudience: true
# The cluster has one node.
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: []
