locals {
  rbac = "rbac.authorization.k8s.io"

  namespace = {
    apiVersion = "v1"
    kind       = "Namespace"
    metadata   = { name = var.name, labels = { "pod-security.kubernetes.io/enforce" = "baseline" } }
  }

  role_binding = {
    apiVersion = "${local.rbac}/v1"
    kind       = "RoleBinding"
    metadata   = { name = "team", namespace = var.name }
    roleRef    = { apiGroup = local.rbac, kind = "ClusterRole", name = "edit" }
    subjects   = [{ apiGroup = local.rbac, kind = "Group", name = "${var.group_prefix}team:${var.name}" }]
  }

  # It grants nothing until the chart's examples/previews.yaml is applied.
  cluster_role_binding = {
    apiVersion = "${local.rbac}/v1"
    kind       = "ClusterRoleBinding"
    metadata   = { name = local.previews }
    roleRef    = { apiGroup = local.rbac, kind = "ClusterRole", name = "previews" }
    subjects   = [{ apiGroup = local.rbac, kind = "Group", name = "${var.group_prefix}previews:${var.name}" }]
  }

  role_ids = [for application in module.apps : yamlencode({
    apiVersion = "v1"
    kind       = "ConfigMap"
    metadata   = { name = "kubernetes-vault-role-ids", namespace = var.name }
    data       = { (application.approle) = application.role_id }
  })]
}

output "manifests" {
  description = "The team's objects in the cluster, as YAML."
  value = join("---\n", concat(
    [yamlencode(local.namespace), yamlencode(local.role_binding), yamlencode(local.cluster_role_binding)],
    local.role_ids,
  ))
}

output "developers_policy" {
  description = "Give it to the team in the auth method with which people log in to Vault."
  value       = vault_policy.developers.name
}

output "entry" {
  description = "What the module `values` writes into the file."
  value = {
    installation = var.installation.name
    name         = var.name
    login        = var.login
    group_prefix = var.group_prefix
    take_over    = var.take_over
  }
}
