//! The command line: commands, flags, exit codes, and the compatibility with the Go version's flags and entry point. It
//! reads no file and starts nothing.

mod pod;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{Arg, CommandFactory, Parser, Subcommand};

pub use self::pod::{PodArgument, PodArgumentError};
use config::{DEFAULT_PATH, Format, IMAGE_PATH, Level, ListenAddr, Source};
use domain::ids::{NodeId, RoleName};
use domain::pod_name::is_namespace;
use manifests::one_of;

const NAME: &str = "kubernetes-vault";

/// A command found no problem, or the controller was stopped.
pub const EXIT_OK: u8 = 0;

/// A command found a problem or got no answer, or the controller cannot use Kubernetes, Vault or its storage.
pub const EXIT_FAILURE: u8 = 1;

/// The command line or the configuration is invalid, so a retry does not help.
pub const EXIT_USAGE: u8 = 2;

/// The Go version's entry point, a shell script. In the image it is a link to this program.
const ENTRY_POINT: &str = "docker-entrypoint.sh";

/// The Go version's documentation writes these with one dash.
const OLD_STYLE: [&str; 3] = ["config", "log-level", "log-format"];

const EXIT_CODES: &str = "\
Exit codes:
  0  no problem found (the controller: it was stopped)
  1  a problem was found, or the controller does not answer
     (the controller: it cannot use Kubernetes, Vault or its storage)
  2  the command line or the configuration is invalid";

const VERSION_EXIT_CODES: &str = "\
Exit codes:
  0  the version was printed
  2  the command line is invalid";

const MANIFESTS_EXIT_CODES: &str = "\
Exit codes:
  0  the manifests were written
  1  a file cannot be written
  2  the command line is invalid";

/// Gives Kubernetes pods their secrets from Vault, as environment variables and files, or a Vault token of their own.
///
/// Without a command, runs the controller.
#[derive(Parser, Clone, PartialEq, Eq, Debug)]
#[command(name = NAME, after_help = EXIT_CODES)]
#[command(mut_subcommands = with_help)]
pub struct Cli {
    /// Path of the configuration file [default: kubernetes-vault.yml; for the image's entry point
    /// /kubernetes-vault/kubernetes-vault.yml]. Without this option, the KUBERNETES_VAULT_LOCAL_CONFIG variable, if it
    /// is set, overrides both files.
    #[arg(long, global = true, value_name = "PATH")]
    pub config: Option<PathBuf>,

    /// The lowest level to log; overrides log.level in the configuration [default: debug].
    #[arg(long, global = true, value_name = "LEVEL", value_parser = one_of(&Level::ALL))]
    pub log_level: Option<Level>,

    /// The format of log lines; overrides log.format in the configuration [default: text].
    #[arg(long, global = true, value_name = "FORMAT", value_parser = one_of(&Format::ALL))]
    pub log_format: Option<Format>,

    /// For explain, check, secrets and watch, the namespace of the pods. For the other commands, the controller's namespace.
    #[arg(short, long, global = true, value_name = "NAME", value_parser = namespace)]
    pub namespace: Option<String>,

    /// Print the version, like the `version` command.
    #[arg(short = 'V', long)]
    version: bool,

    /// The command; without one, the controller runs.
    #[command(subcommand)]
    pub command: Option<Command>,

    #[arg(skip)]
    entry_point: bool,
}

#[derive(Subcommand, Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// Run the controller. This is the default.
    Run,
    /// Print version, commit and build date.
    Version {
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// Check the configuration, Kubernetes permissions, Vault, the token, and the AppRoles of pending pods.
    ///
    /// Does not disturb a running controller, and creates no secret_id. In a pod it uses the pod's service account,
    /// elsewhere KUBECONFIG or ~/.kube/config. Exits with 0 if there are only warnings.
    Check {
        #[command(flatten)]
        flags: CheckFlags,
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// Show the state of this controller and its cluster.
    Status {
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// Explain why a pod waits. Exits with 0 if it has its token and secrets, or will get them.
    ///
    /// Asks the controller in this container, which asks the leader.
    Explain {
        #[command(flatten)]
        pod: PodArgument,
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// Recover a cluster that has permanently lost most of its voters. Without --yes, this is a dry run.
    ///
    /// Asks each listed peer first, and refuses if a quorum may still answer. Run it on one surviving replica.
    Recover {
        /// Recover the cluster.
        #[arg(long)]
        yes: bool,
        /// The id of a voter that is permanently lost. Can be repeated. Only needed if this command asks for it.
        #[arg(long, value_name = "VOTER", value_parser = voter)]
        lost: Vec<NodeId>,
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// Print the ConfigMap with the controller's CA certificates. Only needed if the controller may not write it.
    ///
    /// Asks the controller in this container.
    Ca,
    /// Print the manifests that install the controller, its monitoring, or a sample application.
    ///
    /// Needs neither a cluster nor Vault. Rejects flags that have no effect.
    Manifests(Box<manifests::Flags>),
    /// Find the references in manifests that would reach an application as text, and the pods that would be refused.
    ///
    /// Reads what `helm template`, `kustomize build` or `kubectl get -o yaml` prints. Needs neither a cluster nor Vault.
    /// With --fix, it adds what resolves the references.
    Lint(Box<lint::Flags>),
    /// Show which workloads have an old, expired or missing secret.
    ///
    /// Needs no controller, and never reads a value. It runs with your kubeconfig and your Vault token.
    Secrets(Box<secrets::Flags>),
    /// Keep the verdicts of `secrets` up to date, and serve them as metrics.
    ///
    /// Needs no controller, and never reads a value. With --refresh, it brings a change in Vault to the sidecars in seconds.
    Watch {
        /// Serve /metrics and the health probes at this address, such as :9090 or 127.0.0.1:9090.
        #[arg(long, value_name = "ADDRESS", value_parser = listen_address)]
        listen: ListenAddr,
        #[command(flatten)]
        flags: Box<watcher::Flags>,
    },
}

#[derive(clap::Args, Clone, PartialEq, Eq, Debug, Default)]
pub struct CheckFlags {
    /// Also check running pods: their bindings, their AppRoles, and whether their keep sidecar can get a new token.
    #[arg(short = 'A', long)]
    pub all_pods: bool,
    /// Also check this AppRole for a pod in --namespace that does not exist yet. Can be repeated.
    #[arg(long = "approle", value_name = "NAME", value_parser = RoleName::parse)]
    pub approles: Vec<RoleName>,
    /// The service account of that pod [default: default].
    #[arg(long, value_name = "NAME", requires = "approles")]
    pub service_account: Option<String>,
    /// Check only these bindings, a file or a directory. Needs no configuration, cluster or Vault.
    #[arg(long, value_name = "PATH", conflicts_with = "all_pods")]
    pub bindings: Option<PathBuf>,
    /// Check only the admission policies for the label, with dry runs of pods in --namespace. Needs the permission to
    /// create pods, but no configuration or Vault.
    #[arg(long, conflicts_with_all = ["all_pods", "approles", "bindings"])]
    pub injection: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Output {
    Text,
    Json,
}

impl Output {
    pub const ALL: [(&str, Self); 2] = [("text", Self::Text), ("json", Self::Json)];
}

impl Cli {
    /// Reads the command line, including the program's name. The error has its exit code and prints itself (`--help` is
    /// one, with exit code 0).
    pub fn read(args: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let mut args: Vec<OsString> = args.into_iter().collect();
        let is =
            |at: usize, name: &str| args.get(at).is_some_and(|arg| Path::new(arg).file_name() == Some(name.as_ref()));
        let entry_point = is(0, ENTRY_POINT);
        if entry_point {
            // The Go version's image is also run as `docker run IMAGE kubernetes-vault version`.
            args.drain(..if is(1, NAME) { 2 } else { 1 });
            args.insert(0, NAME.into());
        }

        let mut cli = Self { entry_point, ..Self::try_parse_from(with_two_dashes(args))? };
        if cli.version {
            cli.command = Some(Command::Version { output: Output::Text });
        }
        if cli.namespace.is_some() && matches!(cli.command, None | Some(Command::Run)) {
            let text = "--namespace has no effect on the controller: set kubernetes.watchNamespace";
            return Err(Self::command().error(ErrorKind::ArgumentConflict, text));
        }

        Ok(cli)
    }

    /// The configuration to read; `variable` is the value of [`LOCAL_CONFIG`](config::LOCAL_CONFIG).
    pub fn source(&self, variable: Option<OsString>) -> Source {
        let default = if self.entry_point { IMAGE_PATH } else { DEFAULT_PATH };
        Source::choose(self.config.as_deref(), variable, default)
    }
}

fn with_help(command: clap::Command) -> clap::Command {
    let namespace = Arg::new("namespace").short('n').long("namespace").value_name("NAME").value_parser(namespace);
    let command = match command.get_name() {
        "lint" => command.after_help(lint::AFTER_HELP).arg(namespace.help("The namespace of objects that name none")),
        "secrets" => {
            let namespace = namespace.help("The namespace of the pods [default: that of the context]");
            command.after_help(secrets::AFTER_HELP).arg(namespace)
        }
        "manifests" => command.after_help(MANIFESTS_EXIT_CODES),
        "version" => command.after_help(VERSION_EXIT_CODES).arg(namespace.hide(true)),
        "watch" => return with_watchers_help(command),
        _ => return command.after_help(EXIT_CODES),
    };

    // These replace the global options in the help. The commands accept those of the controller, but they have no effect.
    let hidden = |id, long| Arg::new(id).long(long).hide(true);
    command.args([
        hidden("config", "config").value_parser(clap::value_parser!(PathBuf)),
        hidden("log_level", "log-level").value_parser(one_of(&Level::ALL)),
        hidden("log_format", "log-format").value_parser(one_of(&Format::ALL)),
    ])
}

/// The watcher reads no configuration file, and has another default level.
fn with_watchers_help(command: clap::Command) -> clap::Command {
    let config = Arg::new("config").long("config").value_parser(clap::value_parser!(PathBuf));
    let level = Arg::new("log_level").long("log-level").value_name("LEVEL").value_parser(one_of(&Level::ALL));

    command
        .after_help(watcher::AFTER_HELP)
        .args([config.hide(true), level.help("The lowest level to log [default: info]")])
}

fn namespace(text: &str) -> Result<String, &'static str> {
    is_namespace(text).then(|| text.to_owned()).ok_or("a namespace has up to 63 lower-case letters, digits and hyphens")
}

fn listen_address(text: &str) -> Result<ListenAddr, &'static str> {
    text.parse().map_err(|()| "write :PORT, IPv4:PORT or [IPv6]:PORT")
}

/// Parses the id of a voter, as `recover` prints it.
fn voter(text: &str) -> Result<NodeId, &'static str> {
    let id = u64::from_str_radix(text, 16).ok().filter(|_| text.len() == 16);
    id.map(NodeId).ok_or("a voter's id has 16 hexadecimal digits; `recover` prints it")
}

/// `-config x` and `-config=x` become `--config x` and `--config=x`.
fn with_two_dashes(args: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut out: Vec<OsString> = Vec::new();
    let mut is_value = false;
    for arg in args {
        let old = arg.to_str().filter(|_| !is_value).and_then(|text| text.strip_prefix('-')).and_then(|text| {
            let name = text.split('=').next()?;
            OLD_STYLE.contains(&name).then(|| OsString::from(format!("--{text}")))
        });

        let arg = old.unwrap_or(arg);
        // The argument after `--config` is a path, even if it looks like a flag.
        is_value = !is_value
            && arg.to_str().and_then(|text| text.strip_prefix("--")).is_some_and(|name| OLD_STYLE.contains(&name));
        out.push(arg);
    }

    out
}

#[cfg(test)]
mod tests;
