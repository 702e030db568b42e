//! Runs Vault Agent, the alternative to our init container.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use tokio::process::Command;

use crate::helpers::rig::Rig;

/// How a client reaches Vault, and logs in.
#[derive(Clone)]
pub(crate) struct Login {
    pub(crate) address: String,
    pub(crate) ca: Option<PathBuf>,
    /// The file with a service account token. Without one, it uses the AppRole.
    pub(crate) account_token: Option<PathBuf>,
}

impl Login {
    pub(crate) fn with_approle(rig: &Rig) -> Result<Self> {
        Ok(Self { address: rig.bed.vault()?.address().to_owned(), ca: None, account_token: None })
    }
}

/// Prepares one start in the new `directory`. Returns the command and the token's path.
pub(crate) async fn command(
    rig: &Rig,
    login: &Login,
    role: &str,
    directory: &Path,
    templates: &[Value],
) -> Result<(Command, PathBuf)> {
    std::fs::create_dir(directory)?;
    let [config, token] = ["agent.json", "token"].map(|name| directory.join(name));
    let method = match &login.account_token {
        Some(path) => json!({"type": "kubernetes", "config": {"role": role, "token_path": path}}),
        None => approle_method(rig, role, directory).await?,
    };

    let mut settings = json!({
        "vault": {"address": login.address, "ca_cert": login.ca.clone().unwrap_or_default()},
        "auto_auth": {"method": [method], "sinks": [{"sink": {"type": "file", "config": {"path": token}}}]},
    });

    if !templates.is_empty() {
        settings["template"] = templates.into();
    }

    std::fs::write(&config, settings.to_string())?;
    let mut command = Command::new(rig.bed.vault()?.program());
    command.args(["agent", "-config"]).arg(&config).env_clear().env("HOME", directory);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    Ok((command, token))
}

/// With a new `secret_id` in a file.
async fn approle_method(rig: &Rig, role: &str, directory: &Path) -> Result<Value> {
    let [role_id, secret_id] = ["role-id", "secret-id"].map(|name| directory.join(name));
    std::fs::write(&role_id, rig.role_id(role).await?)?;
    let answer = rig.bed.vault()?.write(&format!("auth/approle/role/{role}/secret-id"), &json!({})).await?;
    std::fs::write(&secret_id, answer["data"]["secret_id"].as_str().context("Vault's answer has no secret_id")?)?;
    Ok(json!({"type": "approle", "config": {"role_id_file_path": role_id, "secret_id_file_path": secret_id}}))
}
