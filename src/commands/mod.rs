//! The commands that ask the running controller through `crate::socket`. All their waits have a limit.

pub(crate) mod explain;
mod output;
pub(crate) mod recover;
pub mod running;
pub mod status;

use serde_json::json;

use crate::socket::{self, Answer, ClientError, Request};
use check::Context;
use client::cli::{InPod, PodArgumentError};
use config::{Config, ConfigError};
use util::causes::with_causes;
use util::output::{CommandOutput, EXIT_UNKNOWN, EXIT_USAGE};
use util::print::{View, pretty};

/// Why a command has no output.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Socket(#[from] ClientError),
    #[error(transparent)]
    Pod(#[from] PodArgumentError),
    #[error("{0}")]
    NotInPod(String),
    #[error("this controller runs in the namespace {0}, which differs from --namespace")]
    OtherNamespace(String),
}

impl CommandError {
    pub fn code(&self) -> u8 {
        match self {
            Self::Config(_) | Self::Pod(_) | Self::NotInPod(_) | Self::OtherNamespace(_) => EXIT_USAGE,
            Self::Socket(_) => EXIT_UNKNOWN,
        }
    }
}

/// Runs `command`.
///
/// # Errors
/// A message for the user. If JSON was requested, the error is returned as JSON output instead.
pub async fn run(command: &InPod, context: &Context) -> Result<CommandOutput, CommandError> {
    let view = command.view();

    match ask(command, context).await {
        Ok(Answer::Status(status)) => Ok(status::output(&status, view)),
        Ok(Answer::Explanation(explanation)) => Ok(explain::output(&explanation, view)),
        Ok(Answer::Recovery(recovery)) => Ok(recover::output(&recovery, view)),
        Ok(Answer::Ca(yaml)) => Ok(CommandOutput::ok(yaml)),
        Ok(Answer::Error(why)) => Err(ClientError::Controller(why).into()),
        Err(error) if view == View::Json => {
            Ok(CommandOutput { text: pretty(&json!({ "error": with_causes(&error) })), code: error.code() })
        }
        Err(error) => Err(error),
    }
}

/// Asks the controller that uses the same configuration.
async fn ask(command: &InPod, context: &Context) -> Result<Answer, CommandError> {
    let given = context.namespace.as_deref();
    let (request, own_namespace) = match command {
        InPod::Ca => (Request::Ca, given),
        InPod::Status { .. } => (Request::Status, given),
        InPod::Recover { yes, lost, .. } => (Request::Recover { confirm: *yes, lost: lost.clone() }, given),
        InPod::Explain { pod, .. } => (Request::Explain { pod: pod.resolve(given)? }, None),
    };

    let config = match Config::load(&context.config) {
        Err(error) if context.is_misplaced(&error) => {
            return Err(CommandError::NotInPod(command.not_in_pod(given)));
        }
        loaded => loaded?.0,
    };
    if own_namespace.is_some_and(|namespace| namespace != config.kubernetes.service_namespace) {
        return Err(CommandError::OtherNamespace(config.kubernetes.service_namespace));
    }

    Ok(socket::ask(&config.raft_dir, &request).await?)
}

#[cfg(test)]
mod tests {
    use client::cli::Output;
    use config::Source;

    use super::*;

    #[tokio::test]
    async fn errors_fit_the_situation_as_text_and_json() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("kubernetes-vault.yml");
        let valid = "vault: {addr: 'http://vault:8200', token: x}\n\
                     kubernetes: {watchNamespace: a, serviceNamespace: b, service: c}\n";
        std::fs::write(&path, format!("raftDir: {}\n{valid}", directory.path().display())).unwrap();

        let context = |path: &std::path::Path, namespace: &str, is_workstation| Context {
            config: Source::file(path),
            namespace: Some(namespace.to_owned()),
            is_workstation,
        };

        let nowhere = directory.path().join("nowhere.yml");
        for (source, code, words) in [
            (context(&path, "b", true), EXIT_UNKNOWN, "is the controller running"),
            (context(&path, "a", false), EXIT_USAGE, "runs in the namespace b"),
            (context(&nowhere, "b", false), EXIT_USAGE, "cannot read the configuration file"),
            (
                context(&nowhere, "b", true),
                EXIT_USAGE,
                "kubectl -n b exec service/kubernetes-vault -- kubernetes-vault",
            ),
        ] {
            let output = Box::pin(run(&InPod::Status { output: Output::Json }, &source)).await.unwrap();
            let json: serde_json::Value = serde_json::from_str(&output.text).unwrap();
            assert!(json["error"].as_str().is_some_and(|error| error.contains(words)), "{}", output.text);
            assert_eq!(output.code, code);

            let error = Box::pin(run(&InPod::Status { output: Output::Text }, &source)).await.unwrap_err();
            assert_eq!(error.code(), code, "text errors go to standard error");
        }
    }
}
