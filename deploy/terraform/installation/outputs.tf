# The other modules take all of these as one input: installation = module.installation

output "name" {
  description = "The installation's name, which is also the path of its AppRole mount."
  value       = vault_auth_backend.approle.path
}

output "id" {
  description = "The accessor of that mount, with which the client and the chart recognise the installation."
  value       = vault_auth_backend.approle.accessor
}

output "kv_mount" {
  description = "The applications' KV store."
  value       = var.kv_mount
}

output "kv2_mounts" {
  description = "Each KV store of version 2 in this Vault."
  value       = local.kv2_mounts
}

output "other_stores" {
  description = "The stores of the other installations in this Vault, unless share_store is set."
  value       = local.other_stores
}

output "options" {
  description = "The inputs that the file repeats."
  value = {
    namespace             = var.namespace
    service               = var.service
    controller_account    = local.account
    service_account_login = var.service_account_login
    share_store           = var.share_store
    watcher               = var.watcher
  }
}
