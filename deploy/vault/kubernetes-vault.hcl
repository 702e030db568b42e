# The controller's policy. Its token also needs the policy `default`, which tokens get by default: it allows a token to
# look itself up, to renew itself, and to read its own capabilities.

# Request secret_ids of this AppRole. Add one such block, and one of the next, for each AppRole that pods may have. A pod
# chooses its AppRole with an annotation. Bindings (docs/bindings.md) decide which pods may have which of these AppRoles;
# without enforced bindings, every watched pod may have all of them.
path "auth/approle/role/sample-app/secret-id" {
  capabilities = ["update"]

  # Wrapped only: Vault refuses to send a bare secret_id over the network, whatever goes wrong on our side.
  # The maximum TTL must not be below vault.wrappingTTL.
  min_wrapping_ttl = "1s"
  max_wrapping_ttl = "5m"
}

# Destroy a secret_id that was refused or never sent. Without this permission the controller unwraps it and drops it, if
# it still can, or leaves it to its wrapping TTL.
path "auth/approle/role/sample-app/secret-id-accessor/destroy" {
  capabilities = ["update"]
}

# Read the token role that the controller's own token comes from, to see that it can be renewed forever. Not needed with
# vault.skipTokenRoleNameValidation, vault.tokenFile or vault.kubernetesAuth.
path "auth/token/roles/kubernetes-vault" {
  capabilities = ["read"]
}
