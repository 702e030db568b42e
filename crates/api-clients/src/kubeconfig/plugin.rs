//! Runs the login plugin of a kubeconfig.
//!
//! kube would run it three times for one client, and again for each request in a token's last minute. Each run may ask
//! the user for a second factor.

use std::io::{self, IsTerminal as _};
use std::process::Stdio;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::config::{ExecConfig, ExecInteractiveMode};
use kubeconfig::{Error, program_name};
use secrecy::SecretString;
use serde::Deserialize;
use serde_json::json;
use tokio::process::Command;

use crate::program;

/// The user may log in with a browser. The code for that is usually valid for this time.
const LOGIN_LIMIT: Duration = Duration::from_secs(15 * 60);

#[derive(Deserialize)]
struct ExecCredential {
    status: Login,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Login {
    pub(super) token: Option<SecretString>,
    pub(super) client_certificate_data: Option<String>,
    pub(super) client_key_data: Option<SecretString>,
    pub(super) expiration_timestamp: Option<Time>,
}

pub(super) async fn run(plugin: &ExecConfig) -> Result<Login, Error> {
    let path = plugin.command.as_deref().ok_or(Error::Login)?;
    let name = program_name(path);

    let (status, output) = program::output(&mut command(path, plugin), LOGIN_LIMIT)
        .await
        .map_err(|cause| Error::PluginStart(io::Error::other(format!("{name}: {cause}"))))?;
    if !status.success() {
        return Err(Error::PluginFailed { program: name.to_owned(), status });
    }

    // kubectl accepts YAML too. The parser's error would quote the token.
    let credential: ExecCredential = serde_saphyr::from_slice(&output).map_err(|_| Error::PluginOutput)?;
    Ok(credential.status)
}

fn command(path: &str, plugin: &ExecConfig) -> Command {
    let mut command = Command::new(path);
    command.args(plugin.args.iter().flatten());
    for variable in plugin.env.iter().flatten() {
        if let (Some(name), Some(value)) = (variable.get("name"), variable.get("value")) {
            command.env(name, value);
        }
    }

    let may_prompt = plugin.interactive_mode != Some(ExecInteractiveMode::Never);
    if !may_prompt {
        command.stdin(Stdio::null());
    }

    // Even without a prompt, a user may need a device code. In a pipeline's log, a message could show a credential.
    if !may_prompt && !io::stderr().is_terminal() {
        command.stderr(Stdio::null());
    }

    let mut spec = json!({"interactive": may_prompt && io::stdin().is_terminal()});
    if let Some(cluster) = &plugin.cluster {
        spec["cluster"] = json!(cluster);
    }
    let request = json!({"apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec});
    command.env("KUBERNETES_EXEC_INFO", request.to_string());
    command
}
