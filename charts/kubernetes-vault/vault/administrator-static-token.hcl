
# setup.sh and pki.sh: the mounts, and the controller's token with its policies.
path "sys/auth/approle"                      { capabilities = ["update", "sudo"] }
path "sys/auth/approle/tune"                 { capabilities = ["read", "sudo"] }
path "sys/mounts/{pki}"                      { capabilities = ["update"] }
path "{pki}/roles"                           { capabilities = ["list"] }
path "{pki}/keys"                            { capabilities = ["list"] }
path "sys/policies/acl/kubernetes-vault"     { capabilities = ["read", "update"] }
path "sys/policies/acl/kubernetes-vault-pki" { capabilities = ["read", "update"] }
path "auth/token/roles/kubernetes-vault"     { capabilities = ["create", "read"] }
path "auth/token/create/kubernetes-vault"    { capabilities = ["update"] }

# The sample application.
path "sys/policies/acl/sample-app" { capabilities = ["read", "update"] }
path "secret/data/sample"          { capabilities = ["create", "read", "update"] }
