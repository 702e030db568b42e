//! The command line of both programs, with the Go version's flags and entry point. It reads no file and starts nothing.

mod help;
mod in_pod;
mod pod;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser, Subcommand};
use config::{DEFAULT_PATH, Format, IMAGE_PATH, LOCAL_CONFIG, Level, Source};
use domain::pod_name::parse_namespace;
use manifests::one_of;
use util::print::{Paint, View};

pub use self::in_pod::InPod;
pub use self::pod::{PodArgument, PodArgumentError};

pub(crate) const NAME: &str = "kubernetes-vault";

/// kubectl runs a link with this name for `kubectl vault-secrets`.
const KUBECTL_PLUGIN: &str = "kubectl-vault_secrets";

/// The Go version's entry point, a shell script. In the image it is a link to this program.
const ENTRY_POINT: &str = "docker-entrypoint.sh";

/// The Go version's documentation writes these with one dash.
const OLD_STYLE: [&str; 3] = ["config", "log-level", "log-format"];

/// Gives Kubernetes pods their secrets from Vault, as environment variables and files, or a Vault token of their own.
///
/// The controller's image runs the controller if it gets no command.
#[derive(Parser, Clone, PartialEq, Eq, Debug)]
#[command(name = NAME, after_help = help::OF_PROGRAM, max_term_width = 100)]
#[command(mut_subcommands = help::complete)]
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

    /// The namespace of the pods. For status, recover, ca and manifests, the controller's namespace.
    #[arg(short, long, global = true, value_name = "NAME", value_parser = parse_namespace)]
    pub namespace: Option<String>,

    /// Print the version, like the `version` command.
    #[arg(short = 'V', long)]
    version: bool,

    #[command(subcommand)]
    pub command: Option<Command>,

    #[arg(skip)]
    entry_point: bool,
}

#[derive(Subcommand, Clone, PartialEq, Eq, Debug)]
pub enum Command {
    #[command(flatten)]
    Setup(Box<setup::Command>),
    /// Show which workloads have an old, expired or missing secret.
    ///
    /// Needs no controller, and never reads a value. It runs with your kubeconfig and your Vault token.
    Secrets(Box<secrets::Flags>),
    /// Find the references that would reach an application as text, and the pods that would be refused.
    ///
    /// Reads what `helm template` or `kustomize build` prints, or with --cluster the workloads of a cluster. Never calls
    /// Vault. With --fix, it adds what resolves the references.
    Lint(Box<lint::Flags>),
    /// Run `lint --fix` as Helm's post-renderer. The plugin for Helm calls this.
    PostRender {
        /// The options of `lint`.
        #[arg(value_name = "OPTION", trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Give a pod an environment variable for each key of a secret in Vault.
    ///
    /// Reads the names of the keys, and no value. Needs no cluster.
    EnvFrom(Box<secrets::env_from::Flags>),
    /// Check the configuration, Kubernetes permissions, Vault, the token, and the AppRoles of pending pods.
    ///
    /// Does not disturb a running controller, and creates no secret_id. In a pod it uses the pod's service account,
    /// elsewhere KUBECONFIG or ~/.kube/config.
    Check {
        #[command(flatten)]
        flags: Box<check::Flags>,
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// Run the watcher, which serves the results of `secrets` as metrics.
    ///
    /// Needs no controller, and never reads a value. With --refresh, it brings a change in Vault to the sidecars in seconds.
    Watch(Box<watcher::Flags>),
    /// Print the manifests that install the controller, its monitoring, or a sample application.
    ///
    /// Needs neither a cluster nor Vault. Rejects flags that have no effect.
    Manifests(Box<manifests::Flags>),
    /// Print the script with which a shell completes the commands and options.
    Completion { shell: clap_complete::Shell },
    /// Print version, commit and build date.
    Version {
        /// The output format.
        #[arg(short, long, value_name = "FORMAT", default_value = "text", value_parser = one_of(&Output::ALL))]
        output: Output,
    },
    /// In the controller's pod: run the controller.
    Run,
    #[command(flatten)]
    InPod(InPod),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Output {
    Text,
    Json,
}

impl Output {
    pub const ALL: [(&str, Self); 2] = [("text", Self::Text), ("json", Self::Json)];

    pub fn view(self) -> View {
        match self {
            Self::Text => View::Text(Paint::of(&std::io::stdout())),
            Self::Json => View::Json,
        }
    }
}

impl Cli {
    /// Reads the command line, including the program's name. The error has its exit code and prints itself (`--help` is
    /// one, with exit code 0).
    pub fn read(args: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let mut args: Vec<OsString> = args.into_iter().collect();
        let is =
            |at: usize, name: &str| args.get(at).is_some_and(|arg| Path::new(arg).file_name() == Some(name.as_ref()));
        let entry_point = is(0, ENTRY_POINT);
        let asks_version = args.get(1).is_some_and(|first| first == "--version" || first == "-V");
        if is(0, KUBECTL_PLUGIN) && !asks_version {
            args.splice(..1, [NAME.into(), "secrets".into()]);
        } else if entry_point {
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

    pub fn context(&self) -> check::Context {
        let in_pod = std::env::var_os("KUBERNETES_SERVICE_HOST").is_some_and(|host| !host.is_empty());

        check::Context {
            config: self.source(std::env::var_os(LOCAL_CONFIG)),
            namespace: self.namespace.clone(),
            is_workstation: !in_pod && self.config.is_none(),
        }
    }

    /// The configuration to read; `variable` is the value of [`LOCAL_CONFIG`].
    fn source(&self, variable: Option<OsString>) -> Source {
        let default = if self.entry_point { IMAGE_PATH } else { DEFAULT_PATH };
        Source::choose(self.config.as_deref(), variable, default)
    }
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
