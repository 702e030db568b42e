//! The commands except `run` and `manifests`: each returns its output and exit code. All waits have a limit.

mod check;

use serde_json::json;

use crate::cli::{Command, EXIT_FAILURE, EXIT_OK, EXIT_USAGE, Output, Version};
use crate::control::{self, Answer, ClientError, Request};
use config::{Config, ConfigError, Source};
use domain::findings::{Level, worst};
use util::causes::with_causes;
use util::print::{Paint, View, pretty};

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
}

impl CommandError {
    pub fn code(&self) -> u8 {
        match self {
            Self::Config(_) => EXIT_USAGE,
            Self::Control(_) => EXIT_FAILURE,
        }
    }
}

/// Runs `command` with the configuration at `config`.
///
/// # Errors
/// A message for the user. If JSON was requested, the error is returned as JSON output instead.
pub async fn run(command: &Command, config: &Source, paint: Paint) -> Result<CommandOutput, CommandError> {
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
        Command::Check { all_pods, output } => {
            let checked = check::check(config, *all_pods).await;
            let code = match (checked.configured, worst(&checked.findings)) {
                (false, _) => EXIT_USAGE,
                (true, Level::Error) => EXIT_FAILURE,
                (true, Level::Ok | Level::Warning) => EXIT_OK,
            };
            return Ok(CommandOutput { text: check::report::report(&checked, view(output)), code });
        }
        Command::Ca => (Request::Ca, View::Text(paint)),
        Command::Status { output } => (Request::Status, view(output)),
        Command::Explain { pod, output, .. } => (Request::Explain { pod: pod.clone() }, view(output)),
        Command::Recover { yes, lost, output } => {
            (Request::Recover { confirm: *yes, lost: lost.clone() }, view(output))
        }
    };
    match ask(config, &request).await {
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

/// Asks the controller that uses the configuration at `config`.
async fn ask(config: &Source, request: &Request) -> Result<Answer, CommandError> {
    let (config, _) = Config::load(config)?;
    Ok(control::ask(&config.raft_dir, request).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn errors_are_json_if_json_was_requested() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("kubernetes-vault.yml");
        let sound = "vault: {addr: 'http://vault:8200', token: x}\n\
                     kubernetes: {watchNamespace: a, serviceNamespace: b, service: c}\n";
        std::fs::write(&path, format!("raftDir: {}\n{sound}", folder.path().display())).unwrap();
        for (source, code, words) in [
            (Source::file(&path), EXIT_FAILURE, "is the controller running"),
            (Source::file("/nowhere/kubernetes-vault.yml"), EXIT_USAGE, "cannot read the configuration file"),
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
