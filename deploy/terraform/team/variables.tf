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
  description = "The output `name` of the module `installation`."
  type        = string
  default     = "kubernetes-vault"
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.installation))
    error_message = "It must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
  }
}

variable "kv_mount" {
  description = "The path of the KV store, which must have version 2."
  type        = string
  default     = "secret"
  validation {
    condition     = can(regex("^\\w[\\w.-]*(/\\w[\\w.-]*)*$", var.kv_mount))
    error_message = "It must be a path such as team/name, with only letters, digits, '-', '_' and '.' in each part."
  }
}

variable "group_prefix" {
  description = "What your API server puts before the name of a group, such as oidc:."
  type        = string
  default     = ""
}
