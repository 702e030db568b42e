//! Applies `deploy/terraform` with OpenTofu as the page says, and uses the client beside it.
//!
//! To record the state of the last release: `KV_RECORD=1 scripts/suite subjects a_recorded_terraform`.

mod second_cluster;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::paths::repository;
use testbed::Testbed;

use super::gitops::PAGE;
use super::helpers::{fails, is_valid, log_in, start_cluster, token_with};
use super::objects::{self, Objects};
use super::recording::{self, PRINT_KEYS};
use crate::helpers::clusters::file;
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;
use crate::helpers::upgrades::released;

testbed::cases! {
    #[pages(PAGE)]
    #[slow] ApiServer: terraform_creates_what_the_client_does = same,
    #[pages(PAGE)]
    #[slow] ApiServer: terraform_keeps_each_installation_in_its_store = second_cluster::stores,
    #[pages(PAGE)]
    #[slow] ApiServer: terraform_checks_before_it_gives_access = second_cluster::late_checks,
    #[pages(PAGE)]
    #[slow] ApiServer: terraform_does_not_undo_a_lock_out = lock_out,
    #[slow] ApiServer: a_recorded_terraform_state_plans_no_replacement = modules_replace_nothing,
    #[slow] ApiServer: a_recorded_terraform_installation_is_adopted = is_adopted,
}

const RECORDINGS: &str = "terraform";

/// `$ROOT` is the root module.
const TOFU: &str = "tofu -chdir=\"$ROOT\"";
const INIT: &str = "kubernetes-vault init kubernetes-vault --context $CONTEXT --file values.yaml --yes";
const READER: &str = r#"path "*" { capabilities = ["read", "list"] }"#;

const MORE_MODULES: &str = r#"
module "red" {
  source       = "../team"
  installation = module.installation
  name         = "red"
  login        = "service-account"
  group_prefix = "oidc:"
  take_over    = true
}
module "blue" {
  source       = "../team"
  installation = module.installation
  name         = "blue"
  login        = "approle"
}
module "reports" {
  source       = "../application"
  installation = module.installation
  namespace    = "default"
  name         = "reports"
  read         = ["other/short/*", "other/data/long", "old/plain"]
}
output "blue" { value = module.blue.manifests }"#;
const ALL_VALUES: &str = r#"
module "values" {
  applications = [module.web, module.orders, module.reports]
  teams        = [module.red, module.blue]
  chart = {
    vault               = { addr = var.vault_addr }
    watcher             = { enabled = true, namespaces = ["shop"] }
    serviceAccountLogin = { rolesHaveAudience = true }
  }
}"#;

/// Inputs of the module `application` that must not become policy text.
const INVALID: &str = r#"-var namespace=a.b -var name=Web -var 'read=["*"]' -var 'issue=["sys/policies/acl/a"]'"#;

/// Returns the directory of OpenTofu and Vault's provider. Our scripts get them first, because the sandbox has no network.
fn tools() -> Result<String> {
    let output = Command::new(repository().join("scripts/opentofu")).stderr(Stdio::inherit()).output()?;
    ensure!(output.status.success(), "scripts/opentofu failed, for the reason above");
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

async fn start() -> Result<(Testbed, Shell)> {
    let bed = start_cluster(false).await?;
    let shell = Shell::new(&bed, true)?;

    let tools = tools()?;
    let mirror = format!("provider_installation {{\n  filesystem_mirror {{ path = \"{tools}/providers\" }}\n}}\n");
    let mirror = file(&bed, "tofurc", &mirror)?;
    shell.one(&format!("PATH='{tools}':$PATH TF_CLI_CONFIG_FILE='{mirror}' TF_CLI_ARGS_apply=-auto-approve")).await?;
    shell.one("TF_CLI_ARGS=-no-color").await?;
    Ok((bed, shell))
}

/// The store does not exist before the modules run.
async fn start_with_example() -> Result<(Testbed, Shell)> {
    let (bed, shell) = start().await?;
    bed.vault()?.delete("sys/mounts/secret").await?;

    shell.all(&[steps(PAGE, "variables")?, steps(PAGE, "terraform")?].concat()).await?;
    shell.one("ROOT=$REPO/terraform/example && vault secrets enable -path=secret kv-v2").await?;
    shell.one("kubectl create namespace shop && kubectl apply -f $REPO/shop-role-ids.yaml").await?;
    Ok((bed, shell))
}

/// Replaces inputs of the module `installation`, and those that an earlier call has replaced.
async fn set_inputs(shell: &Shell, inputs: &[&str]) -> Result<()> {
    let module = format!("module \"installation\" {{\n{}\n}}", inputs.join("\n"));

    shell.one(&format!("echo '{module}' > $ROOT/override.tf")).await.map(drop)
}

/// OpenTofu wraps the lines of a message.
async fn plan_fails(shell: &Shell, words: &str) -> Result<()> {
    fails(shell, &format!("{TOFU} plan 2>&1 | tr -s '\\n ' ' '"), words).await
}

/// Returns a line for each resource and each output that the plan changes.
async fn planned(shell: &Shell) -> Result<Vec<String>> {
    let changes = r#"(.resource_changes[] | [.change.actions[], .address]), (.output_changes | to_entries[] | [.value.actions[], .key])
        | select(.[0] != "no-op") | join(" ")"#;
    shell.one(&format!("{TOFU} plan -out=plan")).await?;

    Ok(shell.one(&format!("{TOFU} show -json plan | jq -r '{changes}'")).await?.lines().map(str::to_owned).collect())
}

async fn plans_nothing(shell: &Shell) -> Result<()> {
    shell.one(&format!("{TOFU} plan -detailed-exitcode")).await.context("the plan is not empty").map(drop)
}

/// The token cannot write, so a step in Vault makes this fail.
async fn apply_as_reader(bed: &Testbed, shell: &Shell, options: &str) -> Result<String> {
    let token = token_with(bed, "reader", READER).await?;

    shell.one(&format!("VAULT_TOKEN={token} kubernetes-vault apply values.yaml {options}")).await
}

async fn same(_: &Testbed) -> Result<()> {
    let (bed, shell) = start_with_example().await?;
    apply_as_reader(&bed, &shell, "").await?;

    shell.one("vault secrets enable -path=other kv-v2 && vault secrets enable -path=old kv").await?;
    shell.one("vault secrets enable database").await?;
    shell.one(&format!("echo '{MORE_MODULES}' > $ROOT/more.tf && {TOFU} init")).await?;
    plan_fails(&shell, "needs service_account_login").await?;

    shell.one(&format!("echo '{ALL_VALUES}' > $ROOT/values_override.tf")).await?;
    let options =
        ["service_account_login = true", r#"service = "own""#, r#"controller_account = "account""#].join("\n");
    set_inputs(&shell, &[&options]).await?;
    plan_fails(&shell, "The watcher needs its role").await?;

    let options = format!("{options}\nwatcher = true");
    set_inputs(&shell, &[&options, r#"watcher_kv_mounts = ["old"]"#]).await?;
    plan_fails(&shell, "must be a KV store of version 2").await?;

    // The watcher has fewer mounts than the client would give it.
    set_inputs(&shell, &[&options]).await?;
    shell.one(&format!("{TOFU} apply && {TOFU} output -raw values > values.yaml")).await?;
    the_file_is_complete(&bed, &shell).await?;
    keeps_the_ca(&shell).await?;

    // The mount's settings must follow it.
    let mounts = [r#"watcher_kv_mounts = ["secret", "other"]"#, r#"watcher_database_mounts = ["database"]"#];
    set_inputs(&shell, &[&options, &mounts.join("\n")]).await?;
    shell.one(&format!("{TOFU} apply -replace=module.installation.vault_auth_backend.approle && {TOFU} apply")).await?;

    let from_modules = comparable_objects(&bed).await?;
    shell.one(&format!("{TOFU} destroy -auto-approve && helm uninstall own -n kubernetes-vault")).await?;
    shell.one("kubectl delete configmap -A --field-selector metadata.name=kubernetes-vault-role-ids").await?;
    let fresh = r#"installation: {id: "", unmanaged: [], teams: {red: {takeOver: true}, blue: {takeOver: true}}}"#;
    shell.one(&format!("echo '{fresh}' | add-values values.yaml && {INIT}")).await?;
    ensure_same(&from_modules, &comparable_objects(&bed).await?)?;

    refuses_invalid_inputs(&shell).await?;
    bed.stop().await;
    Ok(())
}

/// The chart takes the file. The client adds only what the cluster lacks, and accepts the manifests of a team.
async fn the_file_is_complete(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell
        .one("helm install own charts/kubernetes-vault -n kubernetes-vault --create-namespace --values values.yaml")
        .await?;
    shell
        .one("kubectl -n kubernetes-vault get statefulset/own serviceaccount/account configmap/own-installation")
        .await?;
    shell.one(&format!("kubectl create namespace red && {TOFU} output -raw blue | kubectl apply -f -")).await?;

    let printed = apply_as_reader(bed, shell, "--yes").await?;
    ensure!(printed.contains("oidc:team:red") && printed.contains("add default.reports"), "{printed}");
    ensure!(!["Only Vault", "team:blue", "blue.apps"].iter().any(|words| printed.contains(words)), "{printed}");
    apply_as_reader(bed, shell, "").await.map(drop)
}

/// A changed attribute stands for a new default of the provider.
async fn keeps_the_ca(shell: &Shell) -> Result<()> {
    let module = "$ROOT/../installation/main.tf";
    shell
        .one(&format!("sed -i 's/common_name = .*/common_name = \"changed\"/' {module} && grep changed {module}"))
        .await?;

    plans_nothing(shell).await
}

/// Omits what Vault generates, and what makes no difference: empty maps, and the layout of policies.
async fn comparable_objects(bed: &Testbed) -> Result<Objects> {
    let mut objects = objects::in_vault(bed.vault()?).await?;
    let accessor = objects["auth/kubernetes-vault-jwt/"]["accessor"].as_str().context("no accessor")?.to_owned();
    objects
        .retain(|path, _| !["tokens", "/certs/", "identity/", "-administrator"].iter().any(|part| path.contains(part)));

    for (path, object) in &mut objects {
        if let Some(policy) = object["policy"].as_str() {
            let text: String = policy.replace(&accessor, "ACCESSOR").split_whitespace().collect();
            object["policy"] = json!(BTreeSet::from_iter(text.split("path\"")));
        }

        // Only the modules need the keys in the record.
        if let Some(options) = object.get_mut("options").and_then(Value::as_object_mut) {
            options.remove("cluster_keys");
        }

        // The provider writes the value of a claim as a list.
        if let Some(claims) = object.get_mut("bound_claims").and_then(Value::as_object_mut) {
            for value in claims.values_mut().filter(|value| value.is_string()) {
                *value = json!([value.take()]);
            }
        }

        if let Some(fields) = object.as_object_mut() {
            fields.retain(|key, value| !["accessor", "uuid"].contains(&key.as_str()) && *value != json!({}));
        } else {
            ensure!(path.ends_with("/root"), "{path} is empty");
        }
    }
    Ok(objects)
}

fn ensure_same(from_modules: &Objects, from_client: &Objects) -> Result<()> {
    let mut differences = Vec::new();

    for path in objects::changed(from_modules, from_client) {
        let [module, client] = [from_modules, from_client].map(|objects| objects.get(&path).unwrap_or(&Value::Null));
        let fields = [module, client].into_iter().filter_map(Value::as_object);
        let keys: BTreeSet<&String> = fields.flat_map(|fields| fields.keys()).collect();

        let differing = keys.into_iter().filter(|key| module[key] != client[key]);
        differences.extend(differing.map(|key| format!("{path}: {key} is {}, and {}", module[key], client[key])));
    }

    ensure!(differences.is_empty(), "with the modules, and with the client:\n{}", differences.join("\n"));
    Ok(())
}

async fn refuses_invalid_inputs(shell: &Shell) -> Result<()> {
    let module = "tofu -chdir=$ROOT/../application";
    shell.one(&format!("{module} init")).await?;
    for fields in [r#"name="a\"", kv_mount="a""#, r#"name="a", kv_mount="a/../b""#] {
        let plan = format!("! {module} plan {INVALID} -var 'installation={{{fields}, kv2_mounts=[]}}'");
        let errors = shell.one(&plan).await?;
        ensure!(errors.matches("Invalid value for variable").count() == 5, "{errors}");
    }

    for (kv2_mounts, read) in [("[]", "[]"), (r#"["secret"]"#, r#"["secret/data/*"]"#)] {
        let installation = format!(r#"installation={{name="a", kv_mount="secret", kv2_mounts={kv2_mounts}}}"#);
        let plan = format!("{module} plan -var namespace=data -var name=a -var '{installation}' -var 'read={read}'");
        fails(shell, &plan, "precondition failed").await?;
    }

    shell.one(": > $ROOT/cluster-keys.pem").await?;
    plan_fails(shell, "Set either public_keys").await
}

async fn lock_out(_: &Testbed) -> Result<()> {
    let (bed, shell) = start_with_example().await?;
    let log_in_as = |role| log_in(&bed, "kubernetes-vault", role);
    let (stolen, other) = (log_in_as("shop.web").await?, log_in_as("shop.orders").await?);

    let narrow = token_with(&bed, "lock-out", &block(PAGE, "lock-out-policy")?).await?;
    let printed = shell.one(&format!("VAULT_TOKEN={narrow} {}", block(PAGE, "lock-out")?)).await?;
    ensure!(printed.contains("Revoked tokens: 1."), "{printed}");

    plans_nothing(&shell).await?;
    shell.one(&format!("{TOFU} apply")).await?;
    ensure!(!is_valid(&bed, &stolen).await? && log_in_as("shop.web").await.is_err(), "the lock-out has ended");
    ensure!(is_valid(&bed, &other).await?, "another application is locked out");

    let policy = shell.one("kubernetes-vault init kubernetes-vault --store secret --print-policy").await?;
    let client = format!("VAULT_TOKEN={} kubernetes-vault", token_with(&bed, "administrator", &policy).await?);
    shell.one(&format!("{client} let-in values.yaml shop.web --yes")).await?;
    let changes = planned(&shell).await?;
    ensure!(changes == ["update role_ids"], "after let-in, the plan has {changes:?}");

    shell.one(&format!("{TOFU} apply && {TOFU} output -raw role_ids | kubectl apply -f -")).await?;
    apply_as_reader(&bed, &shell, "").await?;
    let new = log_in_as("shop.web").await?;
    ensure!(is_valid(&bed, &new).await? && !is_valid(&bed, &stolen).await?, "only the new token should work");

    // Terraform leaves the tokens of an application that it destroys.
    let without = r#"sed -i -e '/^module "web"/,/^}/d' -e 's/module.web, //' $ROOT/main.tf"#;
    shell.one(&format!("{without} && {TOFU} apply && {TOFU} output -raw values > values.yaml")).await?;
    ensure!(is_valid(&bed, &new).await?, "the page says that Terraform revokes no token");
    shell.one(&format!("{client} remove values.yaml shop.web --yes")).await?;
    ensure!(!is_valid(&bed, &new).await?, "`remove` has left the token");

    // This application has never logged in.
    shell.one(&format!("echo '{MORE_MODULES}' | sed -n '/\"reports\" {{/,/^}}/p' > $ROOT/more.tf")).await?;
    shell.one(&format!("{TOFU} init && {TOFU} apply")).await?;
    shell.one(&format!("VAULT_TOKEN={narrow} kubernetes-vault lock-out values.yaml default.reports --yes")).await?;
    ensure!(log_in_as("default.reports").await.is_err(), "it can log in");

    bed.stop().await;
    Ok(())
}

/// Returns the command that puts the recorded configuration beside the modules of this checkout.
fn copy_modules(checkout: &Path) -> String {
    format!(
        "ROOT=terraform/recorded && cp -R '{}/deploy/terraform' . && mkdir $ROOT && cp '{}/main.tf' $ROOT &&
        {PRINT_KEYS} > $ROOT/cluster-keys.pem && {TOFU} init",
        checkout.display(),
        recording::directory(RECORDINGS).display()
    )
}

async fn record(fixture: &Path) -> Result<()> {
    let release = released()?.context("this clone lacks the release: git fetch --unshallow")?;
    let (bed, shell) = start().await?;
    let commands: [&str; 5] = [
        &copy_modules(release.path()),
        "kubectl create namespace shop",
        &format!("vault secrets enable -path=secret kv-v2 && {TOFU} apply"),
        &format!("{TOFU} output -raw manifests | kubectl create -f -"),
        &format!("jq . $ROOT/terraform.tfstate > '{}/terraform.tfstate'", fixture.display()),
    ];

    recording::record(&bed, &shell, &commands, fixture).await?;
    bed.stop().await;
    Ok(())
}

async fn start_with_recording(fixture: &Path) -> Result<(Testbed, Shell)> {
    let (bed, shell) = start().await?;
    let replacements = recording::restore(&bed, &shell, fixture).await?;

    let state = replacements.apply(&std::fs::read_to_string(fixture.join("terraform.tfstate"))?);
    let state = file(&bed, "terraform.tfstate", &state)?;
    shell.one(&format!("{} && cp '{state}' $ROOT", copy_modules(&repository()))).await?;
    Ok((bed, shell))
}

/// Runs a command that may add objects, and must change or delete none.
async fn only_adds(bed: &Testbed, shell: &Shell, command: &str) -> Result<()> {
    let read = async || {
        let mut objects = objects::read(&[bed]).await?;
        objects.remove("vault-0 tokens");
        for role in bed.vault()?.list("auth/kubernetes-vault/role").await? {
            let path = format!("auth/kubernetes-vault/role/{role}/role-id");
            objects.insert(path.clone(), bed.vault()?.read(&path).await?["data"].take());
        }
        anyhow::Ok(objects)
    };

    let before = read().await?;
    let printed = shell.one(command).await?;
    let mut changed = objects::changed(&before, &read().await?);
    changed.retain(|name| before.contains_key(name));
    ensure!(changed.is_empty(), "{command} has changed {changed:?}:\n{printed}");
    Ok(())
}

async fn modules_replace_nothing(_: &Testbed) -> Result<()> {
    if let Some(fixture) = recording::wanted(RECORDINGS)? {
        record(&fixture).await?;
    }

    for fixture in recording::all(RECORDINGS)? {
        replace_nothing_of(&fixture).await.with_context(|| fixture.display().to_string())?;
    }
    Ok(())
}

async fn replace_nothing_of(fixture: &Path) -> Result<()> {
    let (bed, shell) = start_with_recording(fixture).await?;

    let lacks_proof = fixture.ends_with("0.9.0");
    let expected =
        Vec::from_iter(lacks_proof.then_some("create module.installation.vault_jwt_auth_backend_role.proof"));
    let changes = planned(&shell).await?;
    ensure!(changes == expected, "the plan has {changes:?}");

    only_adds(&bed, &shell, &format!("{TOFU} apply")).await?;
    plans_nothing(&shell).await?;
    bed.stop().await;
    Ok(())
}

async fn is_adopted(_: &Testbed) -> Result<()> {
    for fixture in recording::all(RECORDINGS)? {
        adopt(&fixture).await.with_context(|| fixture.display().to_string())?;
    }
    Ok(())
}

async fn adopt(fixture: &Path) -> Result<()> {
    let (bed, shell) = start_with_recording(fixture).await?;
    only_adds(&bed, &shell, INIT).await?;
    shell.one("kubernetes-vault apply values.yaml").await?;

    let values: Value = serde_yaml::from_str(&shell.one("cat values.yaml").await?)?;
    let mut installation = values["installation"].clone();
    installation["id"].take();
    let orders = json!({"read": ["database/creds/orders", "secret/shared/*"], "issue": ["pki/issue/orders"]});
    let expected = json!({
        "name": "kubernetes-vault", "id": null, "namespace": "kubernetes-vault", "store": "secret", "serviceAccountLogin": true,
        "applications": {"shop": {"orders": orders, "web": {}}},
        "teams": {"blue": {"login": "approle"}, "red": {"login": "service-account"}},
    });
    ensure!(installation == expected, "the file has {installation}");

    // Terraform takes over the role that `init` has created.
    shell.one(&format!("{TOFU} apply && kubernetes-vault apply values.yaml")).await?;
    plans_nothing(&shell).await?;

    // The client removes a team before Terraform does.
    let stolen = log_in(&bed, "kubernetes-vault", "blue.apps").await?;
    shell.one("sed -i '/^    blue:/,+1d' values.yaml && kubernetes-vault remove values.yaml blue --yes").await?;
    let without = r#"sed -i -e '/^module "blue"/,/^}/d' -e 's/module.blue.manifests, //' $ROOT/main.tf"#;
    shell.one(&format!("{without} && {TOFU} apply && kubernetes-vault apply values.yaml")).await?;
    ensure!(!is_valid(&bed, &stolen).await?, "`remove` has left the team's token");

    bed.stop().await;
    Ok(())
}
