//! The commands except `run` and `manifests`: each returns its output and exit code. All waits have a limit.

mod check;

use std::io::ErrorKind;

use serde_json::json;

use crate::cli::{Command, EXIT_FAILURE, EXIT_OK, EXIT_USAGE, Output, PodArgumentError, Version};
use crate::control::{self, Answer, ClientError, Request};
use config::{Config, ConfigError, Source};
use domain::findings::{Level, worst};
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
    /// Whether `error` only means that the command belongs into the controller's pod.
    fn is_misplaced(&self, error: &ConfigError) -> bool {
        self.is_workstation && matches!(error, ConfigError::Read { cause, .. } if cause.kind() == ErrorKind::NotFound)
    }
}

/// The command line that runs `command` in a pod of the controller.
fn kubectl_exec(namespace: Option<&str>, command: &str) -> String {
    let namespace = namespace.unwrap_or("kubernetes-vault");
    format!("kubectl -n {namespace} exec service/kubernetes-vault -- kubernetes-vault {command}")
}

/// The output of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandOutput {
    /// Ends with a newline.
    pub text: String,
    pub code: u8,
}

/// Why a command has no output.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Control(#[from] ClientError),
    #[error(transparent)]
    Pod(#[from] PodArgumentError),
    #[error("this command asks the controller in the same container, so run it in the controller's pod: {0}")]
    NotInPod(String),
    #[error("this controller runs in the namespace {0}, not in that of --namespace")]
    OtherNamespace(String),
}

impl CommandError {
    pub fn code(&self) -> u8 {
        match self {
            Self::Config(_) | Self::Pod(_) | Self::NotInPod(_) | Self::OtherNamespace(_) => EXIT_USAGE,
            Self::Control(_) => EXIT_FAILURE,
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
        // The caller handles these.
        Command::Run | Command::Manifests(_) => return Ok(CommandOutput { text: String::new(), code: EXIT_OK }),
        Command::Version { output } => {
            let version = Version::of_this_build();
            let text = if *output == Output::Json { pretty(&version) } else { format!("{version}\n") };
            return Ok(CommandOutput { text, code: EXIT_OK });
        }
        Command::Check { flags, output } => {
            let checked = check::check(context, flags).await;
            let code = match (checked.configured, worst(&checked.findings)) {
                (false, _) => EXIT_USAGE,
                (true, Level::Error) => EXIT_FAILURE,
                (true, Level::Ok | Level::Warning) => EXIT_OK,
            };
            return Ok(CommandOutput { text: check::report::report(&checked, view(output)), code });
        }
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
        Ok(answer) => {
            let report = control::report(&answer, view);
            Ok(CommandOutput { text: report.text, code: if report.well { EXIT_OK } else { EXIT_FAILURE } })
        }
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
    Ok(control::ask(&config.raft_dir, request).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn errors_fit_the_situation_as_text_and_json() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubernetes-vault.yml");
        let sound = "vault: {addr: 'http://vault:8200', token: x}\n\
                     kubernetes: {watchNamespace: a, serviceNamespace: b, service: c}\n";
        std::fs::write(&path, format!("raftDir: {}\n{sound}", folder.path().display())).unwrap();
        let context = |path: &std::path::Path, namespace: &str, is_workstation| Context {
            config: Source::file(path),
            namespace: Some(namespace.to_owned()),
            is_workstation,
        };
        let nowhere = folder.path().join("nowhere.yml");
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
            let output = run(&Command::Status { output: Output::Json }, &source, Paint::PLAIN).await.unwrap();
            let json: serde_json::Value = serde_json::from_str(&output.text).unwrap();
            assert!(json["error"].as_str().is_some_and(|error| error.contains(words)), "{}", output.text);
            assert_eq!(output.code, code);
            let announced = run(&Command::Status { output: Output::Text }, &source, Paint::PLAIN).await.unwrap_err();
            assert_eq!(announced.code(), code, "text errors go to standard error");
        }
    }
}
