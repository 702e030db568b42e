//! The init container: waits for one push or logs in by itself, writes credentials and secrets to shared volumes, and
//! exits. With the argument `keep` it is a sidecar that keeps them valid.
#![forbid(unsafe_code)]

mod clock;
mod config;
mod context;
mod controller;
mod entropy;
mod exit;
mod files;
mod hooks;
mod keep;
mod log;
mod login;
mod net;
mod restart;
mod secrets;
mod variables;
mod vault;
mod warnings;
mod writer;

use std::alloc::System;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use references::pod::SECRET_VARIABLES;
use references::summary::{Summary, certificate_line};
use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::Instant;
use zeroizing_alloc::ZeroAlloc;

use crate::config::{Config, Mode};
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::token_file::Backup;
use crate::login::Login;
use crate::restart::Restart;
use crate::secrets::deliver::Delivery;
use crate::secrets::plan::{self, Plan};
use crate::secrets::write_files::Volumes;
use crate::variables::Command;

/// Our own types zero their secrets, but the buffers of hyper and rustls hold them too, and `keep` runs for months.
#[global_allocator]
static ALLOCATOR: ZeroAlloc<System> = ZeroAlloc(System);

const HELP: &str = "\
The init container and the sidecar of kubernetes-vault. They run in a pod, and take their settings from environment variables.

Usage: kubernetes-vault-init [COMMAND]

Without a command, it logs in to Vault, writes the pod's secrets or its token, and exits.

Commands:
  keep           Run as a sidecar that renews the token and updates the secrets
  write-secrets  Copy the sidecar's files into Kubernetes Secrets. The chart kubernetes-vault-secrets runs this
  ready          Exit with 0 if the token and the secrets are valid. This is for a probe
  version        Print the version

The label pod.boostport.com/vault-approle or vault-role adds these containers to a pod.
docs/init-container.md lists the variables and the exit codes.";

fn main() -> ExitCode {
    if std::env::args_os().skip(1).any(|argument| argument == "--help" || argument == "-h") {
        log::print(HELP);
        return ExitCode::SUCCESS;
    }

    let command = std::env::args().nth(1);
    match command.as_deref() {
        Some("version") => {
            log::print(&version());
            return ExitCode::SUCCESS;
        }
        Some("ready") => return hooks::ready(&std::env::args().skip(2).collect::<Vec<_>>()),
        // The Go version ignores its arguments.
        _ => {}
    }

    // Memory with secrets must not be written to the node in a core dump. One byte is too small for any file, and if
    // core dumps are piped to a program, Linux honours only this limit. The call fails if a stricter limit is set.
    let least = Rlimit { current: Some(1), maximum: Some(1) };
    let _ = setrlimit(Resource::Core, least);

    let result = match command.as_deref() {
        Some("keep") => start(Command::Keep),
        Some("write-secrets") => write_secrets(),
        _ => start(Command::Init),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            failure.report();
            ExitCode::from(failure.cause.code())
        }
    }
}

/// Images omit the commit and the date, so that they are reproducible.
fn version() -> String {
    let mut line = format!("Kubernetes-Vault init container {}", env!("CARGO_PKG_VERSION"));
    if let Some(commit) = option_env!("KUBERNETES_VAULT_COMMIT").filter(|commit| !commit.is_empty()) {
        line += &format!(" ({commit})");
    }
    if let Some(date) = option_env!("KUBERNETES_VAULT_BUILD_DATE").filter(|date| !date.is_empty()) {
        line += &format!(" built on {date}");
    }

    line
}

fn start(command: Command) -> Result<(), ExitError> {
    let started = Instant::now();
    log::set_debug(config::debug_wanted(&variables::get)?);

    let config = Config::read(&variables::get, command)?;
    if command == Command::Init
        && let Some(restart) = Restart::find(&config)
    {
        return restart.run(config, &runtime()?, |config, plan, backup| run(config, plan, Some(backup), started));
    }

    run(config, plan::read(&variables::get, command)?, None, started)
}

/// With a `backup`, a failure leaves the files of the last run.
fn run(config: Config, plan: Option<Plan>, backup: Option<Backup>, started: Instant) -> Result<(), ExitError> {
    let context = Arc::new(Context::open(config, plan)?);
    let login = Login::new(Arc::clone(&context));
    runtime()?.block_on(async {
        let sigterm = sigterm()?;
        if context.config.command == Command::Keep {
            return keep_token(context, login, sigterm).await;
        }
        let mut summary = initialize(&context, &login, backup, sigterm, started).await?;
        warnings::leave_those_of_the_policy(&variables::get);

        let certificate_expiry = summary.take_certificate_expiry();

        // An empty summary tells the command `secrets` that these variables have led to no reference.
        let has_secret_variable = SECRET_VARIABLES.iter().any(|name| std::env::var_os(name).is_some());
        // This comes last, because the controller reads only the start of the message.
        if has_secret_variable || summary != Summary::default() {
            exit::append_to_message(&summary.line());
        }
        if let Some(seconds) = certificate_expiry {
            exit::append_to_message(&certificate_line(seconds));
        }
        Ok(())
    })
}

fn write_secrets() -> Result<(), ExitError> {
    runtime()?.block_on(async { writer::run(&plan::files_path(&variables::get), sigterm()?).await })
}

fn sigterm() -> Result<Signal, ExitError> {
    signal(SignalKind::terminate())
        .map_err(|e| ExitError::new(Cause::Internal, format!("Cannot listen for signals: {e}.")))
}

fn runtime() -> Result<Runtime, ExitError> {
    let built = Builder::new_current_thread().enable_all().build();
    built.map_err(|e| ExitError::new(Cause::Internal, format!("Cannot start: {e}.")))
}

async fn keep_token(context: Arc<Context>, login: Login, sigterm: Signal) -> Result<(), ExitError> {
    if context.config.mode != Mode::Token {
        return Err(ExitError::new(Cause::Configuration, "`keep` needs a token, so RETRIEVE_TOKEN cannot be false."));
    }
    if context.discards_token() {
        return Err(ExitError::new(Cause::Configuration, "`keep` needs a token, so DISCARD_TOKEN cannot be true."));
    }

    keep::run(context, login, sigterm).await
}

async fn initialize(
    context: &Context,
    login: &Login,
    backup: Option<Backup>,
    mut sigterm: Signal,
    started: Instant,
) -> Result<Summary, ExitError> {
    // A TIMEOUT beyond the range of the clock means no deadline.
    let deadline = started.checked_add(Duration::try_from(context.config.timeout).unwrap_or(Duration::ZERO));

    // Before it listens, so that a missing volume costs no secret_id.
    let volumes = context.plan.clone().map(|plan| Volumes::open(plan, &context.directory)).transpose()?;
    let (logged_in, session) = login.first(&mut sigterm, deadline).await;
    let (Some(volumes), Some(session)) = (volumes, session) else {
        return logged_in.map(|()| Summary::default());
    };

    // The port is closed by now: the controller serves an init container again if it still listens after 30 s.
    let mut delivery = Delivery::new(context, &volumes, session, backup, deadline);
    let result = async {
        logged_in?;
        let reads = delivery.write_secrets(&mut sigterm).await?;
        if context.discards_token() {
            Ok(())
        } else {
            keep::hand_over(context, &volumes, reads, delivery.mounts().await)
        }
    };

    let result = result.await;
    delivery.finish(result).await
}
