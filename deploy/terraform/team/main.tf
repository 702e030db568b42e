# Adds one team. It creates the same objects in Vault as `kubernetes-vault apply`. The output `manifests` has those for the
# cluster.

terraform {
  # As version 5 of the provider requires.
  required_version = ">= 1.11"
  required_providers {
    vault = { source = "hashicorp/vault", version = ">= 5.0" }
  }
}

locals {
  store        = var.installation.kv_mount
  previews     = "${var.name}--previews"
  has_approles = var.login == "approle"

  # All installations in a Vault share the names of policies.
  prefix = var.installation.name == "kubernetes-vault" ? "" : "${var.installation.name}_"

  own_paths = flatten([
    for endpoint in ["data", "metadata", "subkeys", "delete", "undelete", "destroy"] :
    [for directory in [var.name, local.previews] : "${local.store}/${endpoint}/${directory}/*"]
  ])
  rule = "path \"%s\" { capabilities = [\"%s\"] }\n"
}

resource "vault_policy" "developers" {
  name = "${local.prefix}${var.name}--developers"
  policy = join("", concat(
    formatlist(local.rule, local.own_paths, join("\", \"", ["create", "read", "update", "patch", "delete", "list"])),
    [format(local.rule, "${local.store}/metadata/", "list")],
    [format(local.rule, "auth/${var.installation.name}/role/${local.previews}/role-id", "read")],
  ))

  lifecycle {
    precondition {
      condition     = contains(var.installation.kv2_mounts, local.store)
      error_message = "A team needs KV version 2 at ${local.store}/."
    }
    precondition {
      condition     = local.has_approles || var.installation.options.service_account_login
      error_message = "A team with the login service-account needs service_account_login in the module `installation`."
    }
    precondition {
      condition     = var.name != var.installation.options.namespace
      error_message = "A team cannot have the controller's namespace, whose editors can log in as each application."
    }
  }
}

resource "vault_policy" "previews" {
  name   = "${local.prefix}${local.previews}"
  policy = format(local.rule, "${local.store}/data/${local.previews}/*", "read")
}

# With the service account login, the installation's role `applications` serves the team's production.

resource "vault_jwt_auth_backend_role" "previews" {
  count             = local.has_approles ? 0 : 1
  backend           = "${var.installation.name}-jwt"
  role_name         = local.previews
  role_type         = "jwt"
  user_claim        = "sub"
  bound_audiences   = ["kubernetes-vault-applications"]
  bound_claims_type = "glob"
  bound_claims      = { "/kubernetes.io/namespace" = "${var.name}--*" }
  claim_mappings = {
    "/kubernetes.io/namespace"           = "namespace"
    "/kubernetes.io/serviceaccount/name" = "service_account"
  }
  token_policies = [vault_policy.previews.name]
  token_ttl      = 3600
  token_max_ttl  = 24 * 3600
}

# With AppRoles, one serves production, and one serves the previews.

module "apps" {
  count        = local.has_approles ? 1 : 0
  source       = "../application"
  installation = var.installation
  namespace    = var.name
  name         = "apps"
  read         = ["${local.store}/${var.name}/*"]
}

resource "vault_approle_auth_backend_role" "previews" {
  count              = local.has_approles ? 1 : 0
  backend            = var.installation.name
  role_name          = local.previews
  token_policies     = [vault_policy.previews.name]
  secret_id_num_uses = 1
  secret_id_ttl      = 600
  token_period       = 6 * 3600
}
