# The policy kubernetes-vault-pki: what the controller needs in addition to kubernetes-vault.hcl if Vault issues its
# certificates (deploy/production). It is separate, so that changes to the AppRoles in the other policy never remove
# these permissions. Replace `pki` if your mount has another path.

# A certificate for the metrics endpoint. The role only issues server certificates, for the names of the Service and
# the pods.
path "pki/issue/kubernetes-vault-metrics" {
  capabilities = ["update"]
}

# A peer certificate for replicas. The role only allows their URI, so that no other certificate of this mount can pass
# as a replica's.
path "pki/issue/kubernetes-vault-peer" {
  capabilities = ["update"]
}
