
# install.sh and uninstall.sh: the mounts, and the logins with their policies.
path "sys/auth/{installation}"             { capabilities = ["update", "delete", "sudo"] }
path "sys/auth/{installation}-jwt"         { capabilities = ["update", "delete", "sudo"] }
path "sys/mounts/{pki}"                    { capabilities = ["update", "delete"] }
path "auth/{installation}-jwt/config"      { capabilities = ["read", "update"] }
path "auth/{installation}-jwt/role/+"      { capabilities = ["create", "read", "update", "delete"] }
path "sys/policies/acl/{installation}-*"   { capabilities = ["read", "update", "delete"] }

# install.sh warns of roles without an audience, and of roles without claim_mappings.
path "auth/+/role"   { capabilities = ["list"] }
path "auth/+/role/+" { capabilities = ["read"] }

# add-team.sh checks that no secrets have the team's name.
path "{kv}/metadata" { capabilities = ["list"] }
