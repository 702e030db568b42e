# Adds one application. It creates the same policy and AppRole as `kubernetes-vault apply`.

terraform {
  # As version 5 of the provider requires.
  required_version = ">= 1.11"
  required_providers {
    vault = { source = "hashicorp/vault", version = ">= 5.0" }
  }
}

locals {
  approle = "${var.namespace}.${var.name}"
  own     = "${var.namespace}/${var.name}"

  kv     = "${var.installation.kv_mount}/"
  is_kv2 = contains(var.installation.kv2_mounts, var.installation.kv_mount)
  data   = local.is_kv2 ? "${local.kv}data/" : local.kv

  # A policy needs the path of the API, which has data/ in KV version 2.
  read = concat(["${local.data}${local.own}", "${local.data}${local.own}/*"], [
    for path in var.read : coalesce(one([
      for mount in var.installation.kv2_mounts : "${mount}/data/${trimprefix(path, "${mount}/")}"
      if startswith(path, "${mount}/") && !startswith(path, "${mount}/data/")
    ]), path)
  ])

  rule = "path \"%s\" {\n  capabilities = [\"%s\"]\n}\n"
}

resource "vault_policy" "application" {
  # All installations in a Vault share the names of policies.
  name   = var.installation.name == "kubernetes-vault" ? local.approle : "${var.installation.name}_${local.approle}"
  policy = join("", formatlist(local.rule, local.read, "read"), formatlist(local.rule, var.issue, "update"))

  lifecycle {
    precondition {
      condition = !anytrue(flatten([
        for path in var.read : [
          for store in var.installation.other_stores :
          startswith(path, "${store}/") || (endswith(path, "*") && startswith("${store}/", trimsuffix(path, "*")))
        ] if !startswith(path, local.kv)
      ]))
      error_message = "A path in read reaches a store that may belong to another installation: one of ${join(", ", var.installation.other_stores)}. Remove that path, or make it narrower. For this cluster's store, write ~/ in the pod's references. If you want to share the other store, set share_store to true in the module installation. If the other installation has recorded no store, upgrade it first. With Terraform, use -target=module.installation."
    }
    precondition {
      condition = local.is_kv2 || !anytrue(flatten([
        for path in local.read : [for name in ["data", "metadata", "subkeys"] : startswith(path, "${local.kv}${name}/")]
      ]))
      error_message = "In KV version 1, no namespace or path may be data, metadata or subkeys. After an upgrade to version 2, it would reach the secrets of other namespaces."
    }
    precondition {
      condition = var.namespace != "data" || !anytrue([
        for path in var.read : startswith(path, "${local.kv}data/") && !startswith(path, "${local.kv}data/data/")
      ])
      error_message = "In the namespace data, a path that starts with MOUNT/data/ is ambiguous. For the secrets of this namespace, write MOUNT/data/data/NAME. For those of another one, leave out data/."
    }
  }
}

resource "vault_approle_auth_backend_role" "application" {
  backend            = var.installation.name
  role_name          = local.approle
  token_policies     = [vault_policy.application.name]
  secret_id_num_uses = 1
  secret_id_ttl      = 600
  token_period       = 6 * 3600
}

output "approle" {
  description = "The value of the pod's label, and the key in the ConfigMap kubernetes-vault-role-ids."
  value       = local.approle
}

output "role_id" {
  description = "The value in that ConfigMap. Vault generates it."
  value       = vault_approle_auth_backend_role.application.role_id
}

output "entry" {
  description = "What the module `values` writes into the file."
  value       = { installation = var.installation.name, namespace = var.namespace, name = var.name, read = var.read, issue = var.issue }
}
