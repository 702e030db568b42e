# These values become policy text, so they must have no quotes, wildcards or templates.

variable "name" {
  description = "The team's name, which is also that of its namespace. No namespace and no secret of others may have it."
  type        = string
  validation {
    condition     = can(regex("^[a-z0-9]+(-[a-z0-9]+)*$", var.name)) && length(var.name) <= 53
    error_message = "It must have at most 53 of a to z, 0 to 9 and single hyphens, with a letter or digit first and last."
  }
  validation {
    condition     = var.name != "data" && !startswith(var.name, "kube-")
    error_message = "It must not be data, which is part of the API of KV version 2, or start with kube-."
  }
}

variable "login" {
  description = "How the team's pods log in. service-account needs the installation's service_account_login."
  type        = string
  validation {
    condition     = contains(["approle", "service-account"], var.login)
    error_message = "It must be approle or service-account."
  }
}

variable "installation" {
  description = "The module `installation`, as a whole."
  type = object({
    name       = string
    kv_mount   = string
    kv2_mounts = list(string)
    options    = object({ namespace = string, service_account_login = bool })
  })
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.installation.name))
    error_message = "Its name must be a Kubernetes name. Pass module.installation."
  }
  validation {
    condition     = can(regex("^\\w[\\w.-]*(/\\w[\\w.-]*)*$", var.installation.kv_mount))
    error_message = "Its kv_mount must be a path of letters, digits, '_', '-' and '.'. Pass module.installation."
  }
}

variable "group_prefix" {
  description = "What your API server puts before the name of a group, such as oidc:."
  type        = string
  default     = ""
}

variable "take_over" {
  description = "For the file: lets `kubernetes-vault apply` give the team a namespace that exists already."
  type        = bool
  default     = false
}
