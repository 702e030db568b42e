variable "installation" {
  description = "The module `installation`, as a whole."
  type = object({
    name     = string
    id       = string
    kv_mount = string
    options = object({
      namespace             = string
      service               = string
      controller_account    = string
      service_account_login = bool
      share_store           = bool
      watcher               = bool
    })
  })
}

variable "applications" {
  description = "Each module `application` of the installation."
  type = list(object({
    entry = object({ installation = string, namespace = string, name = string, read = list(string), issue = list(string) })
  }))
  default = []
  validation {
    condition     = alltrue([for application in var.applications : application.entry.installation == var.installation.name])
    error_message = "Each must belong to this installation."
  }
}

variable "teams" {
  description = "Each module `team` of the installation."
  type = list(object({
    entry = object({ installation = string, name = string, login = string, group_prefix = string, take_over = bool })
  }))
  default = []
  validation {
    condition     = alltrue([for team in var.teams : team.entry.installation == var.installation.name])
    error_message = "Each must belong to this installation."
  }
}

variable "chart" {
  description = "The chart's other values. It needs vault.addr: the address at which pods reach Vault."
  type        = any
  validation {
    condition     = can(regex("^https?://", var.chart.vault.addr))
    error_message = "It needs vault.addr, such as {vault = {addr = \"https://vault.example:8200\"}}."
  }
  validation {
    condition     = !can(var.chart.installation) && !can(var.chart.fullnameOverride) && !can(var.chart.serviceAccount.name)
    error_message = "Leave out installation, fullnameOverride and serviceAccount.name. They follow from the module `installation`."
  }
  validation {
    condition     = var.installation.options.watcher || !try(var.chart.watcher.enabled, false) || can(coalesce(var.chart.watcher.vault.mount))
    error_message = "The watcher needs its role. Set watcher to true in the module `installation`."
  }
}
