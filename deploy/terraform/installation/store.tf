# The applications' KV store. Each installation records its store in the options of its auth mount, as the client does. That
# keeps a second installation away from the first one's secrets.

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
  is_new        = !contains(keys(local.stores), var.name)
  other_users   = [for name, store in local.stores : name if name != var.name && store == var.kv_mount]
  unknown_users = [for name, store in local.stores : name if local.is_new && local.has_store && store == ""]
  remedy        = "so namespaces with the same name would read the same secrets. Name another kv_mount. If you want to share it, set share_store to true."
}

resource "vault_generic_endpoint" "record" {
  path           = "sys/auth/${vault_auth_backend.approle.path}/tune"
  disable_read   = true
  disable_delete = true
  data_json = jsonencode({
    options = {
      kv_mount             = var.kv_mount
      controller_namespace = var.namespace
      controller_service   = var.service
      controller_account   = local.account
    }
  })

  depends_on = [vault_generic_endpoint.approle_settings]
  lifecycle {
    replace_triggered_by = [vault_auth_backend.approle]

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
      error_message = "${var.kv_mount}/ may be the store of the installation ${join(", ", local.unknown_users)}, which has recorded none, ${local.remedy}"
    }
  }
}
