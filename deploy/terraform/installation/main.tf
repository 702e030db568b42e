# Sets up Vault for one cluster. It creates the same objects as `kubernetes-vault init`, apart from the KV store and the
# administrator's policy. The comments in crates/commands/setup/src/wanted explain the settings.

terraform {
  # As version 5 of the provider requires.
  required_version = ">= 1.11"
  required_providers {
    vault = { source = "hashicorp/vault", version = ">= 5.0" }
  }
}

locals {
  # The client recognises our mounts by this text.
  description = "Created for kubernetes-vault"
  public_keys = regexall("-----BEGIN PUBLIC KEY-----[^-]+-----END PUBLIC KEY-----", replace(var.public_keys, "\r", ""))
  account     = coalesce(var.controller_account, var.service)
}

# vault_auth_backend cannot turn off the lockout.
resource "vault_generic_endpoint" "approle_settings" {
  path           = "sys/auth/${vault_auth_backend.approle.path}/tune"
  disable_read   = true
  disable_delete = true
  data_json = jsonencode({
    audit_non_hmac_request_keys = ["metadata"]
    user_lockout_config         = { lockout_disable = true }
  })

  # It is never read, so a new mount with the same path would keep the lockout.
  lifecycle {
    replace_triggered_by = [vault_auth_backend.approle]
  }
}

# The certificates of the replicas, of the metrics endpoint and of Prometheus.

resource "vault_mount" "pki" {
  type                  = "pki"
  path                  = "${vault_auth_backend.approle.path}-pki"
  description           = local.description
  max_lease_ttl_seconds = 87600 * 3600
}

resource "vault_pki_secret_backend_root_cert" "ca" {
  backend     = vault_mount.pki.path
  type        = "internal"
  common_name = "kubernetes-vault"
  ttl         = "87600h"

  # A new version of the provider can add a default that would replace the CA, as 5.10.0 does.
  lifecycle {
    ignore_changes       = all
    replace_triggered_by = [vault_mount.pki.path]
  }
}

resource "vault_pki_secret_backend_role" "metrics" {
  backend            = vault_mount.pki.path
  name               = "kubernetes-vault-metrics"
  allowed_domains    = [var.service, "${var.service}-*"]
  allow_bare_domains = true
  allow_glob_domains = true
  allow_localhost    = false
  client_flag        = false
  max_ttl            = 24 * 3600
}

resource "vault_pki_secret_backend_role" "peer" {
  backend          = vault_mount.pki.path
  name             = "kubernetes-vault-peer"
  allowed_uri_sans = ["kubernetes-vault://${var.namespace}/${var.service}/peer"]
  require_cn       = false
  allow_ip_sans    = false
  allow_localhost  = false
  max_ttl          = 72 * 3600
}

resource "vault_pki_secret_backend_role" "prometheus" {
  backend            = vault_mount.pki.path
  name               = "prometheus"
  allowed_domains    = ["prometheus"]
  allow_bare_domains = true
  server_flag        = false
  max_ttl            = 2160 * 3600
}

# The controller's policy and login.

resource "vault_policy" "controller" {
  name   = "${vault_auth_backend.approle.path}-controller"
  policy = <<-EOT
    path "auth/${var.name}/role/+/secret-id" {
      capabilities = ["update"]
      min_wrapping_ttl = "1s"
      max_wrapping_ttl = "5m"
    }
    path "auth/${var.name}/role/+/secret-id-accessor/destroy" {
      capabilities = ["update"]
    }
    path "${var.name}-pki/issue/kubernetes-vault-metrics" {
      capabilities = ["update"]
    }
    path "${var.name}-pki/issue/kubernetes-vault-peer" {
      capabilities = ["update"]
    }
  EOT
}

resource "vault_jwt_auth_backend" "cluster" {
  path                   = "${vault_auth_backend.approle.path}-jwt"
  description            = local.description
  jwt_validation_pubkeys = var.jwks_url == null ? local.public_keys : null
  jwks_url               = var.jwks_url

  lifecycle {
    precondition {
      condition     = (length(local.public_keys) > 0) != (var.jwks_url != null)
      error_message = "Set either public_keys, with at least one key in PEM format, or jwks_url."
    }
  }
}

resource "vault_jwt_auth_backend_role" "controller" {
  backend         = vault_jwt_auth_backend.cluster.path
  role_name       = "kubernetes-vault"
  role_type       = "jwt"
  user_claim      = "sub"
  bound_subject   = "system:serviceaccount:${var.namespace}:${local.account}"
  bound_audiences = ["kubernetes-vault-login"]
  token_policies  = [vault_policy.controller.name]
  token_ttl       = 3600
  token_max_ttl   = 3600
}

# The client logs in here to prove that it has the right cluster. That grants nothing.

resource "vault_jwt_auth_backend_role" "proof" {
  backend                 = vault_jwt_auth_backend.cluster.path
  role_name               = "proof"
  role_type               = "jwt"
  user_claim              = "iss"
  bound_audiences         = ["kubernetes-vault-proof"]
  token_no_default_policy = true
  token_type              = "batch"
  token_ttl               = 1
  token_max_ttl           = 1
}

# One role for all pods with the label vault-role.

locals {
  metadata = "identity.entity.aliases.${vault_jwt_auth_backend.cluster.accessor}.metadata"
  own_path = "${var.kv_mount}/data/{{${local.metadata}.namespace}}/{{${local.metadata}.service_account}}"
}

resource "vault_policy" "applications" {
  count  = var.service_account_login ? 1 : 0
  name   = "${var.name}-applications"
  policy = <<-EOT
    path "${local.own_path}" {
      capabilities = ["read"]
    }
    path "${local.own_path}/*" {
      capabilities = ["read"]
    }
  EOT

  lifecycle {
    precondition {
      condition     = contains(local.kv2_mounts, var.kv_mount)
      error_message = "service_account_login needs KV version 2 at ${var.kv_mount}/."
    }
  }
}

resource "vault_jwt_auth_backend_role" "applications" {
  count           = var.service_account_login ? 1 : 0
  backend         = vault_jwt_auth_backend.cluster.path
  role_name       = "applications"
  role_type       = "jwt"
  user_claim      = "sub"
  bound_audiences = ["kubernetes-vault-applications"]
  claim_mappings = {
    "/kubernetes.io/namespace"           = "namespace"
    "/kubernetes.io/serviceaccount/name" = "service_account"
  }
  token_policies = [vault_policy.applications[0].name]
  token_ttl      = 3600
  token_max_ttl  = 24 * 3600
}
