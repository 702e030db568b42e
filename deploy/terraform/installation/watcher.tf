# The watcher's policy and role. The policy allows no path that returns a value.

locals {
  watcher_kv_mounts = var.watcher ? toset(var.watcher_kv_mounts == null ? [var.kv_mount] : var.watcher_kv_mounts) : []
  watcher_paths = concat(["auth/token/lookup-self"], sort(concat(
    [for mount in local.watcher_kv_mounts : "${mount}/subkeys/*"],
    [for mount in toset(var.watcher_database_mounts) : "${mount}/static-roles/*"],
  )))
}

resource "vault_policy" "watcher" {
  count  = var.watcher ? 1 : 0
  name   = "${vault_auth_backend.approle.path}-watcher"
  policy = join("", [for path in local.watcher_paths : "path \"${path}\" {\n  capabilities = [\"read\"]\n}\n"])

  lifecycle {
    # In KV version 1, each of these rules would allow the path of a secret.
    precondition {
      condition     = alltrue([for mount in local.watcher_kv_mounts : try(local.secrets_mounts["${mount}/"].options.version, "") == "2"])
      error_message = "Each of watcher_kv_mounts must be a KV store of version 2."
    }
    precondition {
      condition     = alltrue([for mount in var.watcher_database_mounts : try(local.secrets_mounts["${mount}/"].type, "") == "database"])
      error_message = "Each of watcher_database_mounts must be a database secrets engine."
    }
  }
}

resource "vault_jwt_auth_backend_role" "watcher" {
  count                   = var.watcher ? 1 : 0
  backend                 = vault_jwt_auth_backend.cluster.path
  role_name               = "kubernetes-vault-watcher"
  role_type               = "jwt"
  user_claim              = "sub"
  bound_subject           = "system:serviceaccount:${var.namespace}:${var.service}-watcher"
  bound_audiences         = ["kubernetes-vault-login"]
  token_policies          = [vault_policy.watcher[0].name]
  token_no_default_policy = true
  token_ttl               = 3600
  token_max_ttl           = 3600
}
