//! Applies `deploy/terraform` with OpenTofu as the page says, and compares the result with that of the scripts.

use std::collections::BTreeSet;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::paths::repository;
use testbed::Testbed;

use super::gitops::{ADD, INSTALL, PAGE, shell};
use super::helpers::fails;
use crate::helpers::clusters::file;
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;

testbed::cases! {
    #[pages(PAGE, crate::helpers::pages::INSTALLATION)]
    #[slow] Cluster: terraform_creates_what_the_client_does = same,
}

const TOFU: &str = "tofu -chdir=\"$REPO/terraform/example\"";
const OBJECTS: [&str; 24] = [
    "sys/auth/kubernetes-vault/tune",
    "sys/auth/kubernetes-vault-jwt/tune",
    "sys/mounts/kubernetes-vault-pki/tune",
    "auth/kubernetes-vault-jwt/config",
    "auth/kubernetes-vault-jwt/role/kubernetes-vault",
    "auth/kubernetes-vault-jwt/role/applications",
    "sys/policies/acl/kubernetes-vault-applications",
    "auth/kubernetes-vault-jwt/role/kubernetes-vault-watcher",
    "sys/policies/acl/kubernetes-vault-watcher",
    "kubernetes-vault-pki/roles/kubernetes-vault-metrics",
    "kubernetes-vault-pki/roles/kubernetes-vault-peer",
    "kubernetes-vault-pki/roles/prometheus",
    "sys/policies/acl/kubernetes-vault-controller",
    "sys/policies/acl/shop.web",
    "sys/policies/acl/shop.orders",
    "auth/kubernetes-vault/role/shop.orders",
    "sys/policies/acl/red--developers",
    "sys/policies/acl/red--previews",
    "auth/kubernetes-vault-jwt/role/red--previews",
    "sys/policies/acl/blue--developers",
    "sys/policies/acl/blue--previews",
    "sys/policies/acl/blue.apps",
    "auth/kubernetes-vault/role/blue.apps",
    "auth/kubernetes-vault/role/blue--previews",
];
const TEAMS: &str = r#"module "red" {
  source       = "../team"
  installation = module.installation.name
  name         = "red"
  login        = "service-account"
}
module "blue" {
  source       = "../team"
  installation = module.installation.name
  name         = "blue"
  login        = "approle"
}
output "blue" { value = module.blue.manifests }"#;
const ADD_TEAM: &str = "sh deploy/vault/add-team.sh --apply";
/// Inputs of the module `application` that must not become policy text.
const INVALID: &str = r#"-var namespace=a.b -var name=Web -var 'installation=a"' -var 'kv_mount=a/../b' -var kv_version=3 \
    -var 'read=["*"]' -var 'issue=["sys/policies/acl/a"]'"#;

/// Gets OpenTofu and Vault's provider if they are missing, and returns their directory.
pub(crate) fn tools() -> Result<String> {
    let output = Command::new(repository().join("scripts/opentofu")).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "scripts/opentofu failed, for the reason above");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

pub(crate) async fn use_tofu(bed: &Testbed, shell: &Shell) -> Result<()> {
    let tools = tools()?;
    let mirror = format!("provider_installation {{\n  filesystem_mirror {{ path = \"{tools}/providers\" }}\n}}\n");
    let mirror = file(bed, "tofurc", &mirror)?;
    shell.one(&format!("PATH='{tools}':$PATH TF_CLI_CONFIG_FILE='{mirror}' TF_CLI_ARGS_apply=-auto-approve")).await?;
    Ok(())
}

/// Omits what makes no difference: empty maps, and the comments and empty lines of policies.
async fn read_objects(bed: &Testbed) -> Result<Vec<Value>> {
    let mut objects = Vec::new();
    let mount = bed.vault()?.read("sys/auth/kubernetes-vault-jwt").await?;
    let accessor = mount["data"]["accessor"].as_str().context("no accessor")?;
    for path in OBJECTS {
        let mut object = bed.vault()?.read(path).await?["data"].take();
        if let Some(policy) = object["policy"].as_str() {
            let rules = policy.lines().filter(|line| !line.is_empty() && !line.trim_start().starts_with('#'));
            object["policy"] = json!(rules.map(|line| line.replace(accessor, "ACCESSOR")).collect::<Vec<_>>());
        }

        // The provider writes the value of a claim as a list.
        if let Some(claims) = object.get_mut("bound_claims").and_then(Value::as_object_mut) {
            for value in claims.values_mut().filter(|value| value.is_string()) {
                *value = json!([value.take()]);
            }
        }

        object.as_object_mut().with_context(|| format!("{path} is empty"))?.retain(|_, value| *value != json!({}));
        objects.push(object);
    }

    Ok(objects)
}

/// Returns the command that turns on both optional roles, and adds this input.
fn with_options(input: &str) -> String {
    let module = format!("module \"installation\" {{\nservice_account_login = true\nwatcher = true\n{input}\n}}");

    format!("echo '{module}' > \"$REPO/terraform/example/override.tf\"")
}

async fn add_teams(shell: &Shell) -> Result<()> {
    shell.one(&format!("echo '{TEAMS}' > \"$REPO/terraform/example/teams.tf\" && {TOFU} init && {TOFU} apply")).await?;
    shell.one(&format!("{TOFU} output -raw blue | kubectl apply -f -")).await?;

    let printed = shell.one(&format!("{ADD_TEAM} --login approle blue")).await?;
    ensure!(
        !printed.contains("Success") && !printed.contains("Not changed"),
        "the script finds differences:\n{printed}"
    );
    Ok(())
}

/// A changed attribute stands for a new default of the provider.
async fn keeps_the_ca(shell: &Shell) -> Result<()> {
    let module = "\"$REPO/terraform/installation/main.tf\"";
    shell
        .one(&format!("sed -i 's/common_name = .*/common_name = \"changed\"/' {module} && grep changed {module}"))
        .await?;

    shell.one(&format!("{TOFU} plan -detailed-exitcode")).await.context("the plan replaces the CA").map(drop)
}

pub(super) async fn same(bed: &Testbed) -> Result<()> {
    let shell = shell(bed).await?;
    use_tofu(bed, &shell).await?;

    shell.all(&steps(PAGE, "terraform")?).await?;
    shell.one("vault secrets enable -path=secret kv-v2 && vault secrets enable -path=old kv && vault secrets enable database").await?;
    shell.one(&with_options(r#"watcher_kv_mounts = ["old"]"#)).await?;
    fails(&shell, &format!("{TOFU} plan"), "must be a KV store of version 2").await?;
    shell.one(&format!("{} && {TOFU} apply", with_options(r#"watcher_database_mounts = ["database"]"#))).await?;
    add_teams(&shell).await?;
    keeps_the_ca(&shell).await?;
    shell.one(&format!("{TOFU} plan -detailed-exitcode")).await.context("the second plan is not empty")?;
    shell.one("kubectl get namespace shop || kubectl create namespace shop").await?;

    let apply = "kubectl apply --dry-run=server -f \"$REPO/shop-role-ids.yaml\" -o jsonpath='{.data}'";
    let role_ids: Value = serde_json::from_str(&shell.one(apply).await?)?;
    let role = bed.vault()?.read("auth/kubernetes-vault/role/shop.orders/role-id").await?;
    ensure!(role_ids["shop.orders"] == role["data"]["role_id"], "the ConfigMap has {role_ids}");

    // The mount's settings must follow it.
    shell.one(&format!("{TOFU} apply -replace=module.installation.vault_auth_backend.approle && {TOFU} apply")).await?;

    let from_modules = read_objects(bed).await?;
    shell.one(&format!("{TOFU} destroy -auto-approve")).await?;

    let paths = "--read database/creds/orders --read 'secret/shared/*' --issue pki/issue/orders";
    shell
        .one(&format!(
            "{INSTALL} --apply --service-account-login --watcher && {ADD} --apply shop web && {ADD} --apply {paths} shop orders"
        ))
        .await?;

    shell
        .one(&format!("{ADD_TEAM} --login service-account red && {ADD_TEAM} --login approle --take-over blue"))
        .await?;

    let from_scripts = read_objects(bed).await?;
    shell.one("for team in red blue; do sh deploy/vault/remove-team.sh --apply $team || exit; done").await?;
    shell.one("kubectl delete --ignore-not-found namespace red blue").await?;
    shell
        .one("kubectl delete namespace shop && vault policy delete shop.web && vault policy delete shop.orders")
        .await?;
    shell.one("vault secrets disable old && vault secrets disable database").await?;

    let mut differences = Vec::new();
    for ((path, module), script) in OBJECTS.iter().zip(from_modules).zip(from_scripts) {
        let keys: BTreeSet<&String> =
            [&module, &script].into_iter().filter_map(Value::as_object).flat_map(|object| object.keys()).collect();
        let differing = keys.into_iter().filter(|key| module[key] != script[key]);
        differences.extend(differing.map(|key| format!("{path}: {key} is {}, and {}", module[key], script[key])));
    }

    ensure!(differences.is_empty(), "with the modules, and with the scripts:\n{}", differences.join("\n"));

    let module = "tofu -chdir=\"$REPO/terraform/application\"";
    let errors = shell.one(&format!("{module} init && ! {module} plan {INVALID}")).await?;
    ensure!(errors.matches("Invalid value for variable").count() == 7, "{errors}");
    for variables in ["-var kv_version=1", r#"-var 'read=["secret/data/*"]'"#] {
        let plan = format!("{module} plan -var namespace=data -var name=a {variables}");
        fails(&shell, &plan, "precondition failed").await?;
    }
    shell.one(": > \"$REPO/terraform/example/cluster-keys.pem\"").await?;
    fails(&shell, &format!("{TOFU} plan"), "Set either public_keys").await
}
