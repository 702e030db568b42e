//! Which installation a script changes, what it refuses, and the scripts for teams, lock-outs and uninstalling.

mod faults;
mod objects;
mod pipelines;
mod recorded;
mod recording;
mod released;
mod values;
mod wrong_shell;

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::json;
use testbed::{Testbed, VaultOptions};

use super::gitops::fails;
use crate::helpers::clusters::with_nodes;
use crate::helpers::pages::INSTALLATION;
use crate::helpers::shell::Shell;

testbed::cases! {
    #[slow] ApiServer: a_wrong_shell_changes_no_other_installation = wrong_shell::changes_nothing_else,
    #[slow] ApiServer: pipelines_of_the_last_release_keep_working = pipelines::keep_working,
    #[slow] ApiServer: scripts_keep_clusters_apart_with_few_permissions = pipelines::stay_apart,
    #[slow] ApiServer: install_keeps_the_url_and_the_ca = faults::install_keeps,
    #[slow] ApiServer: a_team_gets_nothing_of_others = faults::team_is_checked,
    #[slow] ApiServer: the_usual_administrator_locks_out_and_uninstalls = faults::usual_administrator,
    #[pages(INSTALLATION, "docs/upgrading.md")]
    #[slow] ApiServer: an_installation_of_0_8_0_takes_each_new_script = released::takes_each_script,
    #[pages(INSTALLATION)]
    #[slow] ApiServer: a_recorded_installation_needs_no_change = recorded::scripts_change_nothing,
    #[slow] ApiServer: a_recorded_terraform_state_plans_no_change = recorded::modules_plan_nothing,
    #[slow] ApiServer: install_writes_the_values_and_keeps_a_file = values::are_written,
    NoServer: lacking_values_are_found_in_each_style = values::lacking,
    NoServer: values_of_a_release_lose_only_their_images = values::without_images,
    ApiServer: the_chart_warns_of_other_images_and_loopback = values::notes,
    NoServer: the_chart_takes_names_with_only_digits = values::digits,
}

/// With it, `run NAME ARGUMENT...` applies a script.
const RUN: &str = r#"run() { local name=$1; shift; sh "deploy/vault/$name.sh" --apply "$@"; }"#;

/// These cases leave objects in their cluster and their Vault, so they share neither.
async fn start_cluster(has_nodes: bool) -> Result<Testbed> {
    if has_nodes {
        return with_nodes()?.start().await;
    }

    Testbed::builder().nodes(0).vault(VaultOptions { tls: true, lasting: false }).start().await
}

fn with_run(command: &str) -> String {
    format!("{RUN}\n{command}")
}

async fn run(shell: &Shell, command: &str) -> Result<String> {
    shell.one(&with_run(command)).await
}

/// Runs a command that must fail, say `words`, and change nothing in these clusters and their Vaults.
async fn is_refused(shell: &Shell, beds: &[&Testbed], command: &str, words: &str) -> Result<()> {
    let before = objects::read(beds).await?;
    fails(shell, &format!("( {}\n)", with_run(command)), words).await?;

    let changed = objects::changed(&before, &objects::read(beds).await?);
    ensure!(changed.is_empty(), "{command} has changed {changed:?}");
    Ok(())
}

/// Returns a token with this policy. A batch token is not among those that a script searches.
async fn token_with(bed: &Testbed, name: &str, policy: &str) -> Result<String> {
    let vault = bed.vault()?;
    vault.write_policy(name, policy).await?;

    let created = vault.write("auth/token/create-orphan", &json!({"policies": [name], "type": "batch"})).await?;
    Ok(created["auth"]["client_token"].as_str().context("no token")?.to_owned())
}

/// Returns the token that a pod of this service account gets.
async fn log_in_as(bed: &Testbed, namespace: &str, account: &str, role: &str) -> Result<String> {
    let audience = "--audience=kubernetes-vault-applications";
    let jwt = bed.kubectl(&["-n", namespace, "create", "token", account, audience]).await?;

    let body = json!({"role": role, "jwt": jwt.trim()});
    let login = bed.vault()?.call(Method::POST, "auth/kubernetes-vault-jwt/login", None, Some(&body)).await?;
    Ok(login["auth"]["client_token"].as_str().context("no token")?.to_owned())
}

/// Writes the kubeconfig `USER.json`, which has only the permissions that a case binds to that user.
async fn write_kubeconfig(shell: &Shell, bed: &Testbed, user: &str) -> Result<()> {
    let view = format!("kubectl --kubeconfig '{}' config view --flatten -o json", bed.kubeconfig().display());

    shell.one(&format!(r#"{view} | jq '.users[0].user.as = "{user}"' > {user}.json"#)).await.map(drop)
}
