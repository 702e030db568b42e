//! One module for each command; `run` is `crate::app`. `status`, `explain`, `recover` and `ca` ask the running
//! controller through `crate::socket`. All their waits have a limit.

mod check;
pub(crate) mod explain;
mod manifests;
mod output;
pub(crate) mod recover;
pub mod status;
mod version;
pub mod watch;

use std::io::ErrorKind;

use serde_json::json;

pub use self::output::CommandOutput;
use crate::cli::{Command, EXIT_FAILURE, EXIT_USAGE, Output, PodArgumentError};
use crate::socket::{self, Answer, ClientError, Request};
use config::{Config, ConfigError, Source};
use util::causes::with_causes;
use util::print::{Paint, View, pretty};

/// What all commands get from the command line and the environment.
pub struct Context {
    pub config: Source,
    /// `--namespace`.
    pub namespace: Option<String>,
    /// The command runs outside of a pod, and without `--config`.
    pub is_workstation: bool,
}

impl Context {
    /// Whether `error` only means that the command must run in the controller's pod.
    fn is_misplaced(&self, error: &ConfigError) -> bool {
        self.is_workstation && matches!(error, ConfigError::Read { cause, .. } if cause.kind() == ErrorKind::NotFound)
    }
}

/// The command line that runs `command` in a pod of the controller.
fn kubectl_exec(namespace: Option<&str>, command: &str) -> String {
    let namespace = namespace.unwrap_or("kubernetes-vault");
    format!("kubectl -n {namespace} exec service/kubernetes-vault -- kubernetes-vault {command}")
}

/// Why a command has no output.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Socket(#[from] ClientError),
    #[error(transparent)]
    Manifests(#[from] ::manifests::Error),
    #[error(transparent)]
    Pod(#[from] PodArgumentError),
    #[error("this command asks the controller in the same container, so run it in the controller's pod: {0}")]
    NotInPod(String),
    #[error("this controller runs in the namespace {0}, which differs from --namespace")]
    OtherNamespace(String),
}

impl CommandError {
    pub fn code(&self) -> u8 {
        match self {
            Self::Config(_) | Self::Pod(_) | Self::NotInPod(_) | Self::OtherNamespace(_) => EXIT_USAGE,
            Self::Manifests(error) if error.is_usage() => EXIT_USAGE,
            Self::Manifests(_) | Self::Socket(_) => EXIT_FAILURE,
        }
    }
}

/// Runs `command`.
///
/// # Errors
/// A message for the user. If JSON was requested, the error is returned as JSON output instead.
pub async fn run(command: &Command, context: &Context, paint: Paint) -> Result<CommandOutput, CommandError> {
    let view = |output: &Output| match output {
        Output::Text => View::Text(paint),
        Output::Json => View::Json,
    };
    let (request, view) = match command {
        // `main` runs these.
        Command::Run | Command::Lint(_) | Command::Secrets(_) | Command::Watch { .. } => {
            return Ok(CommandOutput::ok(String::new()));
        }
        Command::Manifests(flags) => return Ok(manifests::run(flags)?),
        Command::Version { output } => return Ok(version::output(view(output))),
        Command::Check { flags, output } => return Ok(check::run(context, flags, view(output)).await),
        Command::Ca => (Request::Ca, View::Text(paint)),
        Command::Status { output } => (Request::Status, view(output)),
        Command::Explain { pod, output } => {
            (Request::Explain { pod: pod.resolve(context.namespace.as_deref())? }, view(output))
        }
        Command::Recover { yes, lost, output } => {
            (Request::Recover { confirm: *yes, lost: lost.clone() }, view(output))
        }
    };

    match ask(context, &request).await {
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
async fn ask(context: &Context, request: &Request) -> Result<Answer, CommandError> {
    let given = context.namespace.as_deref();
    let (command, own_namespace) = match request {
        Request::Status => ("status".to_owned(), given),
        Request::Ca | Request::Cas => ("ca".to_owned(), given),
        Request::Recover { .. } => ("recover".to_owned(), given),
        Request::Explain { pod } => (format!("explain pod {pod}"), None),
    };

    let config = match Config::load(&context.config) {
        Err(error) if context.is_misplaced(&error) => {
            return Err(CommandError::NotInPod(kubectl_exec(own_namespace, &command)));
        }
        loaded => loaded?.0,
    };
    if own_namespace.is_some_and(|namespace| namespace != config.kubernetes.service_namespace) {
        return Err(CommandError::OtherNamespace(config.kubernetes.service_namespace));
    }

    Ok(socket::ask(&config.raft_dir, request).await?)
}

#[cfg(test)]
mod tests {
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
            (context(&path, "b", true), EXIT_FAILURE, "is the controller running"),
            (context(&path, "a", false), EXIT_USAGE, "runs in the namespace b"),
            (context(&nowhere, "b", false), EXIT_USAGE, "cannot read the configuration file"),
            (
                context(&nowhere, "b", true),
                EXIT_USAGE,
                "kubectl -n b exec service/kubernetes-vault -- kubernetes-vault",
            ),
        ] {
            let output = Box::pin(run(&Command::Status { output: Output::Json }, &source, Paint::PLAIN)).await.unwrap();
            let json: serde_json::Value = serde_json::from_str(&output.text).unwrap();
            assert!(json["error"].as_str().is_some_and(|error| error.contains(words)), "{}", output.text);
            assert_eq!(output.code, code);

            let error =
                Box::pin(run(&Command::Status { output: Output::Text }, &source, Paint::PLAIN)).await.unwrap_err();
            assert_eq!(error.code(), code, "text errors go to standard error");
        }
    }
}
