# Each installation records its KV store and its cluster in the options of its auth mount. That keeps a second installation
# away from the first one's secrets. The client records only the store, because it can ask the cluster.

# The provider marks each response as sensitive, but these two lists have no secret.
data "vault_generic_secret" "mounts" {
  for_each              = toset(["auth", "mounts"])
  path                  = "sys/${each.key}"
  with_lease_start_time = false
}

locals {
  auth_mounts    = jsondecode(nonsensitive(data.vault_generic_secret.mounts["auth"].data_json))
  secrets_mounts = jsondecode(nonsensitive(data.vault_generic_secret.mounts["mounts"].data_json))

  # A missing store counts as version 2, because the same run may create it.
  has_store = contains(keys(local.secrets_mounts), "${var.kv_mount}/")
  kv2_mounts = sort(concat(local.has_store ? [] : [var.kv_mount], [
    for path, mount in local.secrets_mounts : trimsuffix(path, "/")
    if contains(["kv", "generic"], mount.type) && try(mount.options.version, "") == "2"
  ]))

  # By the installation's name. Without a controller, the JWT mount has the record. An old installation may have none.
  records = {
    for path, mount in local.auth_mounts :
    trimsuffix(path, mount.type == "jwt" ? "-jwt/" : "/") => try(mount.options.kv_mount, "")...
    if mount.description == local.description || can(mount.options.controller_namespace)
  }
  stores = { for name, records in local.records : name => try(coalesce(records...), "") }

  # The first user of a store need not state that others have joined it.
  may_use_store = var.share_store || lookup(local.stores, var.name, "") == var.kv_mount
  other_users   = [for name, store in local.stores : name if name != var.name && store == var.kv_mount]
  remedy        = "so namespaces with the same name would read the same secrets. Name another kv_mount. If you want to share it, set share_store to true."

  # Without a record, the store `secret` most likely belongs to the installation kubernetes-vault, as both were defaults.
  is_new        = !contains(keys(local.stores), var.name)
  may_take_over = local.is_new ? local.has_store : var.kv_mount == "secret" && var.name != "kubernetes-vault"
  unknown_users = [for name, store in local.stores : name if name != var.name && store == "" && local.may_take_over]

  # No application may read these. An installation without a record may have any KV store.
  of_others = [for name, store in local.stores : store if name != var.name]
  may_be_of_others = [
    for path, mount in local.secrets_mounts : trimsuffix(path, "/")
    if contains(local.of_others, "") && contains(["kv", "generic"], mount.type)
  ]
  other_stores = var.share_store ? [] : [
    for store in distinct(compact(concat(local.of_others, local.may_be_of_others))) : store if store != var.kv_mount
  ]

  # The same for the cluster. The start of a key's text is the same in all keys of its type.
  key_ids  = [for key in local.public_keys : substr(regex("KEY-----([^-]+)", replace(key, "/\\s/", ""))[0], 44, 20)]
  jwks_url = var.jwks_url == null ? "" : var.jwks_url
  trusting = [
    for path, mount in local.auth_mounts : trimsuffix(trimsuffix(path, "/"), "-jwt")
    if length(setintersection(
      compact(concat(split(" ", try(mount.options.cluster_keys, "")), [try(mount.options.cluster_keys_url, "")])),
      concat(local.key_ids, [local.jwks_url]),
    )) > 0
  ]
  may_use_cluster = var.share_cluster || length(local.trusting) == 0 || contains(local.trusting, var.name)
}

# The applications' AppRoles. Each object that gives access waits for this one, because `depends_on` can delay these checks
# until the apply.
resource "vault_auth_backend" "approle" {
  type        = "approle"
  path        = var.name
  description = local.description

  lifecycle {
    precondition {
      condition     = contains(["kv", "generic"], try(local.secrets_mounts["${var.kv_mount}/"].type, "kv"))
      error_message = "${var.kv_mount}/ is not a KV store. Correct kv_mount."
    }
    precondition {
      condition     = local.may_use_store || length(local.other_users) == 0
      error_message = "${var.kv_mount}/ is the store of the installation ${join(", ", local.other_users)}, ${local.remedy}"
    }
    precondition {
      condition     = local.may_use_store || length(local.unknown_users) == 0
      error_message = "${var.kv_mount}/ may be the store of the installation ${join(", ", local.unknown_users)}, which has recorded none, ${local.remedy} If that installation has another store, upgrade it first."
    }
    precondition {
      condition     = local.may_use_cluster
      error_message = "The installation ${join(", ", local.trusting)} trusts the cluster with these keys. Check public_keys or jwks_url. For two installations in one cluster, set share_cluster to true."
    }
  }
}

resource "vault_generic_endpoint" "record" {
  path           = "sys/auth/${vault_auth_backend.approle.path}/tune"
  disable_read   = true
  disable_delete = true
  data_json = jsonencode({
    options = {
      cluster_keys         = join(" ", local.key_ids)
      cluster_keys_url     = local.jwks_url
      kv_mount             = var.kv_mount
      controller_namespace = var.namespace
      controller_service   = var.service
      controller_account   = local.account
    }
  })

  depends_on = [vault_generic_endpoint.approle_settings]
  lifecycle {
    replace_triggered_by = [vault_auth_backend.approle]
  }
}
