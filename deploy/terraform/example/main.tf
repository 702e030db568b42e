# One installation, and two applications in the namespace shop. The provider reads VAULT_ADDR, VAULT_TOKEN and VAULT_CACERT.

variable "vault_addr" {
  description = "The address at which pods reach Vault."
  type        = string
}

module "installation" {
  source      = "../installation"
  name        = "kubernetes-vault"
  kv_mount    = "secret"
  public_keys = file("${path.module}/cluster-keys.pem")
}

module "web" {
  source       = "../application"
  installation = module.installation
  namespace    = "shop"
  name         = "web"
}

module "orders" {
  source       = "../application"
  installation = module.installation
  namespace    = "shop"
  name         = "orders"
  read         = ["database/creds/orders", "secret/shared/*"]
  issue        = ["pki/issue/orders"]
}

module "values" {
  source       = "../values"
  installation = module.installation
  applications = [module.web, module.orders]
  chart = {
    # With a private CA, add caCert = file("vault-ca.crt").
    vault    = { addr = var.vault_addr }
    restarts = { enabled = true }
  }
}

output "values" {
  value = module.values.yaml
}

# Commit this ConfigMap with the namespace's other manifests, or create it with the Kubernetes provider.
output "role_ids" {
  value = yamlencode({
    apiVersion = "v1"
    kind       = "ConfigMap"
    metadata   = { name = "kubernetes-vault-role-ids", namespace = "shop" }
    data       = { for application in [module.web, module.orders] : application.approle => application.role_id }
  })
}
