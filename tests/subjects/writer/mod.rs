//! The chart kubernetes-vault-secrets, with real pods. They have the installation of `rotation`, and the namespace `shop`.

mod chart;
mod faults;
mod kinds;
mod page;

use anyhow::Result;
use serde_json::Value;
use testbed::Testbed;

use crate::helpers::pages::{steps, wait_until_printed};
use crate::helpers::shell::Shell;
use crate::rotation::with_installation;

const PAGE: &str = "docs/kubernetes-secrets.md";

testbed::cases! {
    #[pages(PAGE)]
    #[gate] Cluster: writer_keeps_a_secret_current = page::follow,
    #[pages(PAGE)]
    #[slow] Cluster: writer_writes_each_kind_of_secret = kinds::each,
    #[pages(PAGE, "docs/watcher.md")]
    #[slow] Cluster: writer_stops_only_the_bad_entries = faults::bad_entries,
    #[pages(PAGE)]
    #[slow] Cluster: writer_shares_a_secret_with_no_one = faults::other_writers,
    NoServer: writer_chart_refuses_what_cannot_work = chart::refusals,
    NoServer: writer_may_touch_only_its_secrets = chart::permissions,
}

/// Runs `case` after the page's first steps. The chart is not installed yet.
async fn with_values(bed: &Testbed, case: impl AsyncFnOnce(&Shell) -> Result<()>) -> Result<()> {
    let result = with_installation(bed, async |shell| {
        shell.all(&[steps(PAGE, "approle")?, steps(PAGE, "values")?, steps(PAGE, "secret")?].concat()).await?;
        Box::pin(case(shell)).await
    });
    let result = result.await;

    bed.kubectl(&["delete", "namespace", "shop", "--ignore-not-found"]).await?;
    for mount in ["database", "pki"] {
        bed.vault()?.delete(&format!("sys/mounts/{mount}")).await?;
    }
    result
}

async fn add_values(shell: &Shell, values: &Value) -> Result<()> {
    shell.one(&format!("add-values secrets.yaml <<'EOF'\n{values}\nEOF")).await.map(drop)
}

async fn install(shell: &Shell) -> Result<String> {
    shell.all(&steps(PAGE, "install")?).await
}

/// For a release with a bad entry, whose pod does not become ready.
async fn install_without_waiting(shell: &Shell) -> Result<String> {
    shell.one("helm upgrade --install secrets charts/kubernetes-vault-secrets -n shop --values secrets.yaml").await
}

async fn field(shell: &Shell, secret: &str, filter: &str) -> Result<String> {
    shell.one(&field_command(secret, filter)).await
}

/// `filter` is for jq. It gets the Secret with its values decoded.
fn field_command(secret: &str, filter: &str) -> String {
    format!("kubectl -n shop get secret {secret} -o json | jq -cjS '.data |= map_values(@base64d) | {filter}'")
}

async fn wait_for(shell: &Shell, secret: &str, filter: &str, expected: &str) -> Result<()> {
    wait_until_printed(shell, &field_command(secret, filter), expected).await
}

async fn wait_for_event(shell: &Shell, words: &str) -> Result<()> {
    wait_until_printed(shell, &steps(PAGE, "events")?.concat(), words).await
}

/// Adds the PKI role `web`, and lets the writer use it and the database.
const ADD_PKI: &str =
    "vault secrets enable pki && vault write pki/root/generate/internal common_name=root key_type=ec &&
    vault write pki/roles/web allow_any_name=true key_type=ec ttl=1h &&
    add-application values.yaml shop secrets 'secret/shop/*' pki/issue/web 'database/*'";

const REPLACE_POD: &str = "kubectl -n shop delete pod -l app.kubernetes.io/name=kubernetes-vault-secrets";
