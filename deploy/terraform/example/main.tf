# One installation, and two applications in the namespace shop. The provider reads VAULT_ADDR, VAULT_TOKEN and VAULT_CACERT.

module "installation" {
  source      = "../installation"
  public_keys = file("${path.module}/cluster-keys.pem")
  kv_mount    = "secret"
}

module "web" {
  source       = "../application"
  installation = module.installation.name
  namespace    = "shop"
  name         = "web"
}

module "orders" {
  source       = "../application"
  installation = module.installation.name
  namespace    = "shop"
  name         = "orders"
  read         = ["database/creds/orders", "secret/shared/*"]
  issue        = ["pki/issue/orders"]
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
