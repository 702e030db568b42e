variable "public_keys" {
  description = "The cluster's public keys in PEM format, as `kubernetes-vault keys --context CONTEXT` prints them."
  type        = string
  default     = ""
}

variable "jwks_url" {
  description = "Instead of public_keys: the URL from which Vault reads the keys."
  type        = string
  default     = null
}

variable "name" {
  description = "The start of all names in Vault, different for each cluster."
  type        = string
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.name))
    error_message = "It must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
  }
}

variable "namespace" {
  description = "The controller's namespace in Kubernetes."
  type        = string
  default     = "kubernetes-vault"
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.namespace))
    error_message = "It must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
  }
}

variable "service" {
  description = "The chart's fullnameOverride."
  type        = string
  default     = "kubernetes-vault"
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.service))
    error_message = "It must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
  }
}

variable "controller_account" {
  description = "The chart's serviceAccount.name, if it is set."
  type        = string
  default     = null
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$", coalesce(var.controller_account, "default")))
    error_message = "It must be the name of a service account: a to z, 0 to 9, '-' and '.', with a letter or digit first and last."
  }
}

variable "service_account_login" {
  description = "Creates the role `applications`, with which each pod may read KV_MOUNT/NAMESPACE/SERVICEACCOUNT and below."
  type        = bool
  default     = false
}

variable "kv_mount" {
  description = "The KV store of this cluster's applications. service_account_login, watcher and teams need version 2."
  type        = string
  validation {
    condition     = can(regex("^\\w[-\\w.]*(/\\w[-\\w.]*)*$", var.kv_mount))
    error_message = "It must be a path of letters, digits, '_', '-' and '.', such as secret."
  }
}

variable "share_store" {
  description = "Accepts the store of another installation, so that namespaces with the same name read the same secrets."
  type        = bool
  default     = false
}

variable "share_cluster" {
  description = "Accepts the keys of a cluster that another installation trusts."
  type        = bool
  default     = false
}

variable "watcher" {
  description = "Creates the role of the watcher, which can read versions and no value."
  type        = bool
  default     = false
}

variable "watcher_kv_mounts" {
  description = "For watcher: the KV stores, which must exist and have version 2. The default is kv_mount."
  type        = list(string)
  default     = null
  validation {
    condition     = alltrue([for mount in coalesce(var.watcher_kv_mounts, []) : can(regex("^\\w[-\\w.]*(/\\w[-\\w.]*)*$", mount))])
    error_message = "Each must be a path of letters, digits, '_', '-' and '.', such as secret."
  }
}

variable "watcher_database_mounts" {
  description = "For watcher: the database secrets engines with static roles, which must exist."
  type        = list(string)
  default     = []
  validation {
    condition     = alltrue([for mount in var.watcher_database_mounts : can(regex("^\\w[-\\w.]*(/\\w[-\\w.]*)*$", mount))])
    error_message = "Each must be a path of letters, digits, '_', '-' and '.', such as database."
  }
}
