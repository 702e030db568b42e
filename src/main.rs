//! The program in the controller's image: the client, with the controller and the commands that ask it.
//!
//! SIGTERM and SIGINT start the shutdown in `app/shutdown.rs`.

#![forbid(unsafe_code)]

use std::process::ExitCode;
use std::time::Duration;

use client::cli::{Cli, Command, InPod};
use client::logging;
use client::server::{forbid_core_dumps, stop_on_signal};
use config::{Config, Diagnostic};
use kubernetes_vault::{app, commands};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio_util::sync::CancellationToken;
use util::causes::with_causes;
use util::output::{EXIT_FAILURE, EXIT_UNKNOWN, EXIT_USAGE, fail};

/// Work that cannot be cancelled, such as a DNS lookup, must not delay the exit.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    // Must run before a second thread starts. If it fails, the process only uses more memory.
    let _ = heap::share();

    let cli = client::start();
    ExitCode::from(match &cli.command {
        None | Some(Command::Run) => run_controller(&cli),
        Some(Command::InPod(command)) => ask_controller(command, &cli),
        Some(Command::Version { output }) => client::version::output("controller", output.view()).print(),
        Some(_) => client::run(&cli, commands::running::ask),
    })
}

fn ask_controller(command: &InPod, cli: &Cli) -> u8 {
    match util::runtime::block_on(commands::run(command, &cli.context())) {
        Ok(Ok(output)) => output.print(),
        Ok(Err(error)) => fail(&with_causes(&error), error.code()),
        Err(error) => fail(&format!("cannot start: {error}"), EXIT_UNKNOWN),
    }
}

fn run_controller(cli: &Cli) -> u8 {
    forbid_core_dumps();
    let (config, warnings) = match Config::load(&cli.context().config) {
        Ok(loaded) => loaded,
        Err(error) => return fail(&error.to_string(), EXIT_USAGE),
    };

    let level = cli.log_level.unwrap_or(config.log.level);
    let format = cli.log_format.unwrap_or(config.log.format);
    if let Err(error) = logging::start(level, format) {
        return fail(&format!("logs cannot be written: {error}"), EXIT_FAILURE);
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

fn run_until_signal(config: Config, warnings: &[Diagnostic]) -> u8 {
    for warning in warnings {
        tracing::warn!("{warning}");
    }

    raise_file_limit();
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return fail(&format!("no threads can be started: {error}"), EXIT_FAILURE),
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
            let code = if error.is_misconfiguration() { EXIT_USAGE } else { EXIT_FAILURE };
            tracing::error!("{:#}", anyhow::Error::from(error));
            code
        }
    };

    // After a failure, or a signal during startup, the storage may still be open. That loses nothing: it survives a kill.
    heap::exit_without_destructors(code)
}
