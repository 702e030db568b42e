//! The command line, and each command that runs outside of the controller's pod. `crates/commands/` has their work.
//!
//! The controller's program uses this library too, so its image has all commands.

pub mod cli;
pub mod logging;
pub mod server;
pub mod version;

use std::path::Path;

use check::Running;
use clap::CommandFactory as _;
use config::{Format, Level};
use tokio_util::sync::CancellationToken;
use util::causes::with_causes;
use util::output::{EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN, EXIT_USAGE, fail, print};
use util::print::{View, pretty};
use util::runtime::block_on;

use self::cli::{Cli, Command, InPod, NAME};

/// Prepares the process, and reads its command line. It exits for `--help`, and for an error.
pub fn start() -> Cli {
    crypto::provider().install_default().expect("nothing has run before");

    Cli::read(std::env::args_os()).unwrap_or_else(|error| error.exit())
}

/// Returns the exit code. `ask_running` asks the controller in the same container for `check`.
pub fn run(cli: &Cli, ask_running: impl AsyncFn(&Path) -> Running) -> u8 {
    let namespace = cli.namespace.as_deref();
    let Some(command) = &cli.command else { return fail(&Cli::command().render_help().to_string(), EXIT_USAGE) };

    match command {
        Command::Setup(command) => setup::run(command, namespace),
        Command::Secrets(flags) => secrets::run(flags, namespace),
        Command::Lint(flags) => lint::run(flags, namespace),
        Command::PostRender { arguments } => lint::post_render(arguments, namespace),
        Command::EnvFrom(flags) => secrets::env_from::run(flags, namespace),
        Command::Check { flags, output } => {
            match block_on(check::run(&cli.context(), flags, output.view(), ask_running)) {
                Ok(output) => output.print(),
                Err(error) => fail(&format!("cannot start: {error}"), EXIT_UNKNOWN),
            }
        }
        Command::Watch(flags) => watch(flags, cli),
        Command::Manifests(flags) => write_manifests(flags),
        Command::Completion { shell } => print(&completion(*shell), EXIT_OK),
        Command::Version { output } => version::output("client", output.view()).print(),
        Command::Run => fail("this is the client. Only the controller's image runs the controller", EXIT_USAGE),
        Command::InPod(command) => refuse(command, namespace),
    }
}

fn refuse(command: &InPod, namespace: Option<&str>) -> u8 {
    let message = command.not_in_pod(namespace);

    match command.view() {
        View::Json => print(&pretty(&serde_json::json!({"error": message})), EXIT_USAGE),
        View::Text(_) => fail(&message, EXIT_USAGE),
    }
}

fn completion(shell: clap_complete::Shell) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), NAME, &mut script);

    // For bash, clap_complete writes the hyphen of our name in two ways, and its script then finds no command.
    String::from_utf8_lossy(&script).replace("kubernetes__subcmd__vault", "kubernetes__vault")
}

fn write_manifests(flags: &manifests::Flags) -> u8 {
    match manifests::generate(flags) {
        Ok(manifests::Output::Text(text)) => print(&text, EXIT_OK),
        Ok(manifests::Output::Files(paths)) => {
            print(&String::from_iter(paths.iter().map(|path| format!("{}\n", path.display()))), EXIT_OK)
        }
        Err(error) => fail(&with_causes(&error), if error.is_usage() { EXIT_USAGE } else { EXIT_FAILURE }),
    }
}

fn watch(flags: &watcher::Flags, cli: &Cli) -> u8 {
    server::forbid_core_dumps();
    if let Err(error) = logging::start(cli.log_level.unwrap_or(Level::Info), cli.log_format.unwrap_or(Format::Text)) {
        return fail(&format!("logs cannot be written: {error}"), EXIT_FAILURE);
    }

    let result = block_on(async {
        let stop = CancellationToken::new();
        tokio::spawn(server::stop_on_signal(stop.clone()));
        watcher::run(flags, stop).await
    });

    match result {
        Ok(Ok(())) => EXIT_OK,
        Ok(Err(error)) => fail(&with_causes(&error), error.exit_code()),
        Err(error) => fail(&format!("cannot start: {error}"), EXIT_FAILURE),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn bash_completes_the_options_of_a_command() {
        let words = "COMP_WORDS=(kubernetes-vault lint --cl) COMP_CWORD=2";
        let call = r#"_kubernetes__vault kubernetes-vault --cl lint; echo "${COMPREPLY[@]}""#;
        let script = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&script, format!("{}\n{words}\n{call}", super::completion(clap_complete::Shell::Bash))).unwrap();

        let output = std::process::Command::new("bash").arg(script.path()).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "--cluster\n", "{output:?}");
    }
}
