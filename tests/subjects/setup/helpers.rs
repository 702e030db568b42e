//! What the cases of the set-up share.

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::json;
use testbed::{Testbed, VaultOptions};

use super::objects;
use crate::helpers::clusters::with_nodes;
use crate::helpers::shell::Shell;

/// These cases leave objects in their cluster and their Vault, so they share neither.
pub(super) async fn start_cluster(has_nodes: bool) -> Result<Testbed> {
    if has_nodes {
        return with_nodes()?.start().await;
    }

    Testbed::builder().nodes(0).vault(VaultOptions { tls: true, lasting: false }).start().await
}

/// Runs a command that must fail and say `part`.
pub(super) async fn fails(shell: &Shell, command: &str, part: &str) -> Result<()> {
    let output = shell.one(&format!("! ( {command}\n)")).await?;

    ensure!(output.contains(part), "{command} does not say {part:?}:\n{output}");
    Ok(())
}

/// Runs a command that must fail, say `words`, and change nothing in these clusters and their Vaults.
pub(super) async fn is_refused(shell: &Shell, beds: &[&Testbed], command: &str, words: &str) -> Result<()> {
    let before = objects::read(beds).await?;
    fails(shell, command, words).await?;

    let changed = objects::changed(&before, &objects::read(beds).await?);
    ensure!(changed.is_empty(), "{command} has changed {changed:?}");
    Ok(())
}

/// Returns a token with this policy. A batch token is not among those that a command searches.
pub(super) async fn token_with(bed: &Testbed, name: &str, policy: &str) -> Result<String> {
    let vault = bed.vault()?;
    vault.write_policy(name, policy).await?;

    let created = vault.write("auth/token/create-orphan", &json!({"policies": [name], "type": "batch"})).await?;
    Ok(created["auth"]["client_token"].as_str().context("no token")?.to_owned())
}

/// Returns the token that a pod of this AppRole has.
pub(super) async fn log_in(bed: &Testbed, mount: &str, role: &str) -> Result<String> {
    let vault = bed.vault()?;
    let role_id = vault.read(&format!("auth/{mount}/role/{role}/role-id")).await?;
    let secret_id = vault.write(&format!("auth/{mount}/role/{role}/secret-id"), &json!({})).await?;

    let body = json!({"role_id": role_id["data"]["role_id"], "secret_id": secret_id["data"]["secret_id"]});
    let login = vault.call(Method::POST, &format!("auth/{mount}/login"), None, Some(&body)).await?;
    Ok(login["auth"]["client_token"].as_str().context("no token")?.to_owned())
}

/// Returns the token that a pod of this service account gets at the JWT mount.
pub(super) async fn log_in_as(bed: &Testbed, mount: &str, account: &str, role: &str) -> Result<String> {
    let (namespace, name) = account.split_once('/').context("no namespace")?;
    let jwt =
        bed.kubectl(&["-n", namespace, "create", "token", name, "--audience=kubernetes-vault-applications"]).await?;

    let body = json!({"role": role, "jwt": jwt.trim()});
    let login = bed.vault()?.call(Method::POST, &format!("auth/{mount}/login"), None, Some(&body)).await?;
    Ok(login["auth"]["client_token"].as_str().context("no token")?.to_owned())
}

pub(super) async fn is_valid(bed: &Testbed, token: &str) -> Result<bool> {
    Ok(bed.vault()?.call(Method::GET, "auth/token/lookup-self", Some(token), None).await.is_ok())
}

/// Writes the kubeconfig `USER.json`, which has only the permissions that a case binds to that user.
pub(super) async fn write_kubeconfig(shell: &Shell, bed: &Testbed, user: &str) -> Result<()> {
    let view = format!("kubectl --kubeconfig '{}' config view --flatten -o json", bed.kubeconfig().display());

    shell.one(&format!(r#"{view} | jq '.users[0].user.as = "{user}"' > {user}.json"#)).await.map(drop)
}

/// With it, `k ARGUMENT...` makes the changes of a command.
const K: &str = r#"k() { kubernetes-vault "$@" --yes; }"#;

pub(super) const INIT: &str = "k init production --context testbed --store secret";

/// A cluster and a Vault for one case, and a shell that has `k`.
pub(super) struct Site {
    pub(super) bed: Testbed,
    pub(super) shell: Shell,
}

impl Site {
    pub(super) async fn start(has_nodes: bool) -> Result<Self> {
        let bed = start_cluster(has_nodes).await?;
        let shell = Shell::new(&bed, true)?;

        Ok(Self { bed, shell })
    }

    pub(super) async fn run(&self, command: &str) -> Result<String> {
        self.shell.one(&format!("{K}\n{command}")).await
    }

    pub(super) async fn says(&self, command: &str, words: &str) -> Result<()> {
        let printed = self.run(command).await?;

        ensure!(printed.contains(words), "{command} does not say {words:?}:\n{printed}");
        Ok(())
    }

    pub(super) async fn fails(&self, command: &str, words: &str) -> Result<()> {
        fails(&self.shell, &format!("{K}\n{command}"), words).await
    }

    pub(super) async fn refuses(&self, command: &str, words: &str) -> Result<()> {
        self.refuses_in(&[&self.bed], command, words).await
    }

    pub(super) async fn refuses_in(&self, beds: &[&Testbed], command: &str, words: &str) -> Result<()> {
        is_refused(&self.shell, beds, &format!("{K}\n{command}"), words).await
    }

    /// Merges keys into `installation` of `production.yaml`.
    pub(super) async fn edit(&self, keys: &str) -> Result<()> {
        self.run(&format!("add-values production.yaml <<'EOF'\ninstallation: {keys}\nEOF")).await.map(drop)
    }

    /// Edits a copy of that file, in which `apply` must refuse something.
    pub(super) async fn refuses_edit(&self, keys: &str, words: &str) -> Result<()> {
        let edit =
            format!("cp production.yaml edited.yaml && add-values edited.yaml <<'EOF'\ninstallation: {keys}\nEOF");

        self.refuses(&format!("{edit}\nk apply edited.yaml"), words).await
    }
}
