# The smallest policy that works, as in an installation of the Go version. Use kubernetes-vault.hcl unless you may not
# grant more.

# Request secret_ids of this AppRole. Add one such block for each AppRole that pods may use. Pods choose their AppRole
# with an annotation, so without enforced bindings (docs/bindings.md) every watched pod may have all of them.
path "auth/approle/role/sample-app/secret-id" {
  capabilities = ["update"]
}

# Read the token role of the controller's token, to check that the token can be renewed forever. Not needed with
# vault.skipTokenRoleNameValidation, vault.tokenFile or vault.kubernetesAuth.
path "auth/token/roles/kubernetes-vault" {
  capabilities = ["read"]
}
