# An administrator of {installation}, as administrator-policy.sh prints it.

# Find the installations and the KV stores, and check the permissions before the first change.
path "sys/auth"              { capabilities = ["read"] }
path "sys/mounts"            { capabilities = ["read"] }
path "sys/capabilities-self" { capabilities = ["update"] }

# Tune the AppRole mount, and write the record.
path "sys/mounts/auth/{installation}/tune" { capabilities = ["update"] }

# Enable the KV store if there is none.
path "sys/mounts/{kv}" { capabilities = ["update"] }

# The certificates of the controller and of Prometheus.
path "{pki}/root/generate/internal" { capabilities = ["update"] }
path "{pki}/roles/+"                { capabilities = ["read", "update"] }
path "{pki}/issue/prometheus"       { capabilities = ["update"] }

# Applications and teams.
path "sys/policies/acl/{prefix}*"         { capabilities = ["read", "update", "delete"] }
path "auth/{installation}/role"           { capabilities = ["list"] }
path "auth/{installation}/role/+"         { capabilities = ["create", "read", "delete"] }
path "auth/{installation}/role/+/role-id" { capabilities = ["read"] }

# Revoke the tokens of what is removed or locked out.
path "auth/token/accessors"       { capabilities = ["list", "sudo"] }
path "auth/token/lookup-accessor" { capabilities = ["update"] }
path "auth/token/revoke-accessor" { capabilities = ["update"] }

# Lock out a service account or an AppRole.
path "identity/lookup/entity" { capabilities = ["update"] }
path "identity/entity"        { capabilities = ["update"] }
path "identity/entity/id/+"   { capabilities = ["update"] }
path "identity/entity-alias"  { capabilities = ["update"] }
path "auth/{installation}/role/+/secret-id"                  { capabilities = ["list"] }
path "auth/{installation}/role/+/secret-id-accessor/destroy" { capabilities = ["update"] }
