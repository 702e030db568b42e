# These values become policy text, so they must have no quotes, wildcards or templates. Without dots and capitals in the
# names, no two applications have the same AppRole.

variable "namespace" {
  description = "The application's namespace in Kubernetes."
  type        = string
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.namespace))
    error_message = "It must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
  }
}

variable "name" {
  description = "The application's name."
  type        = string
  validation {
    condition     = can(regex("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$", var.name))
    error_message = "It must be a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last."
  }
}

variable "installation" {
  description = "The module `installation`, as a whole."
  type = object({
    name         = string
    kv_mount     = string
    kv2_mounts   = list(string)
    other_stores = optional(list(string), [])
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

variable "read" {
  description = "More paths that the application may read, such as database/creds/shop or secret/shared/*."
  type        = list(string)
  default     = []
  validation {
    condition     = alltrue([for path in var.read : can(regex("^\\w[\\w.-]*(/\\w[\\w.-]*)*(/\\*)?$", path))])
    error_message = "Each must be a path with only letters, digits, '-', '_' and '.' in each part, apart from a final /*."
  }
}

variable "issue" {
  description = "PKI roles with which the application may issue certificates, such as pki/issue/shop."
  type        = list(string)
  default     = []
  validation {
    condition     = alltrue([for path in var.issue : can(regex("^(\\w[\\w.-]*/)+issue/\\w[\\w.-]*$", path))])
    error_message = "Each must be MOUNT/issue/ROLE, such as pki/issue/shop."
  }
}
