//! The entry point: arguments, configuration, logs, signals and exit codes (see [`cli`]).
//!
//! SIGTERM and SIGINT start the shutdown in `app/shutdown.rs`.

#![forbid(unsafe_code)]

use std::process::ExitCode;
use std::time::Duration;

use config::{self, Config, Diagnostic, Format, Level, ListenAddr, Source};
use kubernetes_vault::cli::{self, Cli, Command};
use kubernetes_vault::{app, commands, logging};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tls::crypto;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use util::print;

/// Work that cannot be cancelled, such as a DNS lookup, must not delay the exit.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    // Must run before a second thread starts. If it fails, the process only uses more memory.
    let _ = heap::share();

    // All TLS connections of this process use this provider. This fails only if one is installed already.
    if crypto::provider().install_default().is_err() {
        return fail("a second TLS provider is in this binary", cli::EXIT_FAILURE);
    }

    let cli = match Cli::read(std::env::args_os()) {
        Ok(cli) => cli,
        Err(error) => {
            let _ = error.print();
            return ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(cli::EXIT_USAGE));
        }
    };

    match &cli.command {
        None | Some(Command::Run) => run_controller(&cli),
        Some(Command::Lint(flags)) => ExitCode::from(lint::run(flags, cli.namespace.as_deref())),
        Some(Command::Secrets(flags)) => ExitCode::from(secrets::run(flags, cli.namespace.as_deref())),
        Some(Command::Watch { listen, flags }) => run_watcher(*listen, flags, &cli),
        Some(command) => run_command(command, &cli),
    }
}

/// Runs a command that exits by itself.
fn run_command(command: &Command, cli: &Cli) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&format!("the async runtime cannot be started: {error}"), cli::EXIT_FAILURE),
    };

    let paint = print::Paint::of(&std::io::stdout());
    let in_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some_and(|host| !host.is_empty());
    let context = commands::Context {
        config: source(cli),
        namespace: cli.namespace.clone(),
        is_workstation: !in_pod && cli.config.is_none(),
    };
    let output = runtime.block_on(commands::run(command, &context, paint));
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);

    match output {
        Ok(output) => {
            print::out(&output.text);
            ExitCode::from(output.code)
        }
        Err(error) => {
            let code = error.code();
            fail(&format!("{:#}", anyhow::Error::from(error)), code)
        }
    }
}

fn source(cli: &Cli) -> Source {
    cli.source(std::env::var_os(config::LOCAL_CONFIG))
}

/// Memory contains secrets such as vault.token.
fn forbid_core_dumps() {
    // A limit of one byte is too small for any file. Linux ignores a limit of 0 if dumps are piped to a program such as
    // systemd-coredump, but respects 1. If this fails, a stricter limit is already set.
    let one_byte = Rlimit { current: Some(1), maximum: Some(1) };
    let _ = setrlimit(Resource::Core, one_byte);
}

fn run_watcher(address: ListenAddr, flags: &watcher::Flags, cli: &Cli) -> ExitCode {
    forbid_core_dumps();
    if let Err(error) = logging::start(cli.log_level.unwrap_or(Level::Info), cli.log_format.unwrap_or(Format::Text)) {
        return fail(&format!("logs cannot be written: {error}"), cli::EXIT_FAILURE);
    }
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&format!("the async runtime cannot be started: {error}"), cli::EXIT_FAILURE),
    };

    let stop = CancellationToken::new();
    runtime.spawn(stop_on_signal(stop.clone()));
    let result = runtime.block_on(commands::watch::run(address, flags, cli.namespace.as_deref(), stop));
    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);

    let Err(error) = result else { return ExitCode::SUCCESS };
    let code = if matches!(error, commands::watch::Error::Start(_)) { cli::EXIT_USAGE } else { cli::EXIT_FAILURE };
    fail(&format!("{:#}", anyhow::Error::from(error)), code)
}

fn run_controller(cli: &Cli) -> ExitCode {
    forbid_core_dumps();
    let (config, warnings) = match Config::load(&source(cli)) {
        Ok(loaded) => loaded,
        Err(error) => return fail(&error.to_string(), cli::EXIT_USAGE),
    };

    let level = cli.log_level.unwrap_or(config.log.level);
    let format = cli.log_format.unwrap_or(config.log.format);
    if let Err(error) = logging::start(level, format) {
        return fail(&format!("logs cannot be written: {error}"), cli::EXIT_FAILURE);
    }

    run_until_signal(config, &warnings)
}

/// Each push needs a connection. With the traditional limit of 1,024 open files, that many hanging init containers
/// would block all others, so the limit is raised to the hard limit.
fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, ..limit };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::debug!(%error, "the limit of open files cannot be raised");
    }
}

fn run_until_signal(config: Config, warnings: &[Diagnostic]) -> ExitCode {
    for warning in warnings {
        tracing::warn!("{warning}");
    }

    raise_file_limit();
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&format!("no threads can be started: {error}"), cli::EXIT_FAILURE),
    };

    let result = runtime.block_on(async {
        let stop = CancellationToken::new();
        let signals = tokio::spawn(stop_on_signal(stop.clone()));
        let result = app::run(config, stop).await;
        signals.abort();
        result
    });

    runtime.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
    let code = match result {
        Ok(()) => 0,
        Err(error) => {
            let code = if error.is_misconfiguration() { cli::EXIT_USAGE } else { cli::EXIT_FAILURE };
            tracing::error!("{:#}", anyhow::Error::from(error));
            code
        }
    };

    // After a failure, or a signal during startup, the storage may still be open. That loses nothing: it survives a kill.
    heap::exit_without_destructors(code)
}

async fn stop_on_signal(stop: CancellationToken) {
    let (Ok(mut terminate), Ok(mut interrupt)) = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        tracing::warn!(
            "signals cannot be handled: this process will exit without finishing pushes that are in progress"
        );
        return;
    };

    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }

    stop.cancel();
}

fn fail(message: &str, code: u8) -> ExitCode {
    eprintln!("{message}");
    ExitCode::from(code)
}
