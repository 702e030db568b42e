# The file that the chart and the client read, as `kubernetes-vault init` writes it. This module creates nothing in Vault.

terraform {
  required_version = ">= 1.11"
}

locals {
  options = var.installation.options

  by_namespace = { for application in var.applications : application.entry.namespace => application.entry... }
  applications = {
    for namespace, entries in local.by_namespace : namespace => {
      for entry in entries : entry.name => { for key in ["read", "issue"] : key => entry[key] if length(entry[key]) > 0 }
    }
  }

  teams = {
    for team in var.teams : team.entry.name => merge(
      { login = team.entry.login },
      team.entry.group_prefix == "" ? {} : { groupPrefix = team.entry.group_prefix },
      team.entry.take_over ? { takeOver = true } : {},
    )
  }

  installation = merge(
    {
      name         = var.installation.name
      id           = var.installation.id
      namespace    = local.options.namespace
      store        = var.installation.kv_mount
      applications = local.applications
      teams        = local.teams
    },
    local.options.share_store ? { sharesStore = true } : {},
    local.options.service_account_login ? { serviceAccountLogin = true } : {},
    # The client would give the watcher each mount, and the module gives it only those of its inputs.
    local.options.watcher ? { unmanaged = ["sys/policies/acl/${var.installation.name}-watcher"] } : {},
  )

  account = merge(try(var.chart.serviceAccount, {}), { name = local.options.controller_account })
  values = merge(
    var.chart,
    { installation = local.installation },
    local.options.service == "kubernetes-vault" ? {} : { fullnameOverride = local.options.service },
    { for key in ["serviceAccount"] : key => local.account if local.options.controller_account != local.options.service },
  )
}

output "yaml" {
  description = "The text of the file."
  value       = "# Terraform writes this file. Make each change there.\n${yamlencode(local.values)}"
}
