//! The examples and exit codes in the help of each command, and the global options that it shows.

use std::path::PathBuf;

use clap::{Arg, Command};
use config::{Format, Level};
use manifests::one_of;

pub(super) const OF_PROGRAM: &str = "\
Examples:
  kubernetes-vault apply production.yaml
  kubernetes-vault secrets -n shop
  kubernetes-vault lint web.yaml

Exit codes:
  0  the command has looked, and all is right
  1  something is wrong
  2  the command line, a file or a setting is invalid
  3  the command could not tell
  4  a command of the set-up would change something, and lacks --yes";

const RUN: &str = "\
Example:
  kubernetes-vault run --config kubernetes-vault.yml

Exit codes:
  0  the controller was stopped
  1  it cannot use Kubernetes, Vault or its storage
  2  the command line or the configuration is invalid";

const IN_POD_CODES: &str = "\
Exit codes:
  0  all is right
  1  something is wrong
  2  the command line or the configuration is invalid
  3  the controller does not answer, or cannot tell";

const MANIFESTS: &str = "\
Profiles for a controller with a static token. For the usual installation, use the Helm chart:
  quick-start    one replica, for a trial
  one-namespace  one replica that serves its own namespace, and has no other permissions
  replicated     three replicas, which derive their key from the token
  production     three replicas, with certificates from Vault's PKI
  external-ca    three replicas, with certificates from your own CA
  reference      the quick start of the Go version

Other profiles:
  monitoring     the scrape and the alerts, for the Prometheus operator
  sample-app     an application that reads a secret with its token

Example:
  kubernetes-vault manifests monitoring

Exit codes:
  0  the manifests were written
  1  a file cannot be written
  2  the command line is invalid";

const COMPLETION: &str = "\
Examples:
  source <(kubernetes-vault completion bash)
  source <(kubernetes-vault completion zsh)
  kubernetes-vault completion fish | source

Exit codes:
  0  the script was printed
  2  the command line is invalid";

const VERSION: &str = "\
Example:
  kubernetes-vault version -o json

Exit codes:
  0  the version was printed
  2  the command line is invalid";

/// An argument with the name of a global option replaces that in the help. Each command still accepts them all.
pub(super) fn complete(command: Command) -> Command {
    let namespace = Arg::new("namespace").short('n').long("namespace").value_name("NAME");
    let namespace = namespace.value_parser(super::parse_namespace);
    let config = Arg::new("config").long("config").value_parser(clap::value_parser!(PathBuf)).hide(true);
    let level = Arg::new("log_level").long("log-level").value_name("LEVEL").value_parser(one_of(&Level::ALL));
    let format = Arg::new("log_format").long("log-format").value_parser(one_of(&Format::ALL)).hide(true);

    let (text, namespace) = match command.get_name() {
        "secrets" => {
            (secrets::AFTER_HELP, Some(namespace.help("The namespace of the pods [default: that of the context]")))
        }
        "lint" => (lint::AFTER_HELP, Some(namespace.help("The namespace of objects that name none, or for --cluster"))),
        "post-render" => return command.after_help(lint::POST_RENDER_HELP).args([config, level.hide(true), format]),
        "env-from" => (secrets::env_from::AFTER_HELP, Some(namespace.help("The namespace of the Secret"))),
        "init" => (setup::help::INIT, Some(namespace.help("The controller's namespace [default: kubernetes-vault]"))),
        "apply" => (setup::help::APPLY, Some(namespace.help("Change only the applications of this namespace"))),
        "trust" => (setup::help::TRUST, Some(namespace.hide(true))),
        "lock-out" => (setup::help::LOCK_OUT, Some(namespace.hide(true))),
        "let-in" => (setup::help::LET_IN, Some(namespace.hide(true))),
        "remove" => (setup::help::REMOVE, Some(namespace.hide(true))),
        "keys" => (setup::help::KEYS, Some(namespace.hide(true))),
        "manifests" => (MANIFESTS, None),
        "completion" => (COMPLETION, Some(namespace.hide(true))),
        "version" => (VERSION, Some(namespace.hide(true))),
        "watch" => {
            let level = level.help("The lowest level to log [default: info]");
            let format = format.hide(false).value_name("FORMAT").help("The format of log lines [default: text]");
            return command.after_help(watcher::AFTER_HELP).args([config, level, format]);
        }
        "run" => return command.after_help(RUN),
        "check" => {
            let namespace = namespace.help("The namespace for --approle and --injection");
            let config = config.hide(false).value_name("PATH").help("The controller's configuration file");
            return command.after_help(check::AFTER_HELP).args([namespace, config, level.hide(true), format]);
        }
        name => {
            let example = if name == "explain" { "explain pod shop/web-0" } else { name };
            let text = format!(
                "Example:\n  kubectl -n kubernetes-vault exec service/kubernetes-vault -- \\\n    kubernetes-vault {example}\n\n\
                 {IN_POD_CODES}"
            );
            return command.after_help(text).args([level.hide(true), format]);
        }
    };

    command.after_help(text).args(namespace).args([config, level.hide(true), format])
}
