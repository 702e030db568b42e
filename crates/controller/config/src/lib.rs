//! The configuration file: reads YAML into checked, typed values, and reports all problems at once. Each section has a
//! file. A configuration file of the Go version has the same meaning here.
//!
//! Messages never contain a value of the file, because a token may be at the wrong key. Types that hold a secret have
//! no `Debug`. Files that this version does not use are not opened.

mod error;
pub mod reference;
mod sections;
mod source;
mod values;
mod yaml;

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;

use std::path::PathBuf;

pub use self::error::{ConfigError, Diagnostic};
pub use self::sections::bindings::{BindingContents, BindingFiles, BindingsError};
pub use self::sections::health::Health;
pub use self::sections::kubernetes::Kubernetes;
pub use self::sections::log::{Format, Level, Log, UnknownName};
pub use self::sections::login::{KubernetesAuth, Login};
pub use self::sections::prometheus::{ClientCas, Prometheus, PrometheusTls, ServingCertificate};
pub use self::sections::raft::{PeerIdentity, PeerPki, Raft};
pub use self::sections::risks::AcceptedRisks;
pub use self::sections::timing::Timing;
pub use self::sections::vault::{Vault, VaultAddr, VaultTls};
pub use self::source::{DEFAULT_PATH, IMAGE_PATH, LOCAL_CONFIG, Source};
pub use self::values::listen::ListenAddr;
pub use self::values::names::{LABEL_ACCEPTED, is_dns_label};
pub use self::values::namespace::{NamespaceError, WatchNamespace};
pub use self::values::peers::PeerAddr;
pub use self::values::ttl::WrappingTtl;
pub use self::yaml::expand::has_variable;

use self::sections::{bindings, calls, health, kubernetes, limits, log, prometheus, raft, restarts, risks, vault};
use self::yaml::section::{Context, Location, Section};
use self::yaml::tree::{self, Budget};
use self::yaml::{dotted, keys, text};
use domain::limits::Limits;
use domain::restart::RestartLimits;

/// A configuration with every key has about 150 nodes. A list of namespaces in `watchNamespace` can be long.
const LIMIT: Budget = Budget { nodes: 10_000, bytes: 128 * 1024 };

/// The checked configuration. No `Debug`: it may hold a token.
#[derive(Clone)]
pub struct Config {
    /// `raftDir`: the directory of the Raft log. Default `/var/lib/kubernetes-vault/`.
    pub raft_dir: PathBuf,
    /// `raft`: addresses, authentication and timing of the replicas.
    pub raft: Raft,
    pub vault: Vault,
    pub kubernetes: Kubernetes,
    /// `None`: every pod may have every AppRole.
    pub bindings: Option<BindingFiles>,
    /// `calls.address`. `None`: pods cannot call.
    pub calls: Option<ListenAddr>,
    /// `None`: the controller restarts no workload.
    pub restarts: Option<RestartLimits>,
    pub prometheus: Prometheus,
    pub health: Health,
    pub limits: Limits,
    pub log: Log,
    pub accepted_risks: AcceptedRisks,
}

impl Config {
    /// Reads `source` with the environment of this process.
    pub fn load(source: &Source) -> Result<(Self, Vec<Diagnostic>), ConfigError> {
        let bytes = source.read().map_err(|cause| ConfigError::Read { path: source.to_string(), cause })?;
        Self::parse(&text::decode(&bytes), &|name: &str| std::env::var(name).ok())
    }

    /// Returns the bindings, or `None` if the controller may do without.
    ///
    /// [`Self::parse`] accepts missing bindings, so that `check` goes on and finds the other errors too.
    pub fn required_bindings(&self) -> Result<Option<&BindingFiles>, BindingsError> {
        let has_one_namespace = self.kubernetes.watch_namespace.exact().is_some();
        if self.bindings.is_none() && !has_one_namespace && !self.accepted_risks.no_bindings {
            return Err(BindingsError(vec![risks::without_bindings()]));
        }
        Ok(self.bindings.as_ref())
    }

    /// Any node can create a mirror pod, so the user must accept that risk.
    pub fn rules_without_bindings(&self) -> domain::binding::Rules {
        use domain::binding::Rules;

        if self.accepted_risks.no_bindings { Rules::Open } else { Rules::OpenWithoutMirrorPods }
    }

    /// Reads `yaml`; `env` returns the value of an environment variable. Opens the files that the configuration names,
    /// to check that they can be read.
    pub fn parse(yaml: &str, env: &impl Fn(&str) -> Option<String>) -> Result<(Self, Vec<Diagnostic>), ConfigError> {
        let (mut root, more_documents) = tree::parse(yaml, &mut Budget::default(), LIMIT).map_err(|error| {
            let (line, what) = text::pasted_artifact(yaml, error.line.unwrap_or(usize::MAX)).unzip();
            invalid_file(what.unwrap_or(error.what), line.or(error.line))
        })?;
        dotted::nest(&mut root, "");

        let mut cx = Context::new(yaml, env);
        if more_documents {
            cx.warn(&Location::absent(""), "has more than one YAML document; only the first is read");
        }

        keys::check(&root, &mut cx);
        let config = read(&root, &mut cx);
        match config {
            Some(config) if cx.problems.is_empty() => Ok((config, cx.warnings)),
            _ => Err(ConfigError::Invalid { problems: cx.problems, warnings: cx.warnings }),
        }
    }
}

/// `None` only together with a problem.
fn read(root: &tree::Node, cx: &mut Context<'_>) -> Option<Config> {
    let root = Section::root(root, cx);
    let raft_dir = root
        .text("raftDir", cx)
        .map_or_else(|| PathBuf::from("/var/lib/kubernetes-vault/"), |setting| PathBuf::from(setting.value));
    let vault = vault::read(&root.section("vault", cx), cx);
    let raft = raft::read(&root.section("raft", cx), vault.as_ref().map(|vault| &vault.login), cx);

    let kubernetes = kubernetes::read(&root.section("kubernetes", cx), cx);
    let bindings = bindings::read(&root, cx);
    let calls = calls::read(&root.section("calls", cx), raft.as_ref(), cx);
    let restarts = restarts::read(&root.section("restarts", cx), calls.is_some(), cx);
    let prometheus_section = root.section("prometheus", cx);
    let prometheus = prometheus::read(&prometheus_section, cx);

    let health_section = root.section("health", cx);
    let health = health::read(&health_section, cx);
    if prometheus.address.collides(&health.address) {
        let set = [&health_section, &prometheus_section].map(|section| section.location("address"));
        let location = set.iter().find(|location| location.at.is_some()).unwrap_or(&set[0]);
        cx.problem(
            location,
            format!(
                "makes prometheus.address ({}) and health.address ({}) collide: give them different ports",
                prometheus.address, health.address
            ),
        );
    }

    let limits = limits::read(&root.section("limits", cx), cx);
    let log = log::read(&root.section("log", cx), cx);
    let accepted_risks = risks::read(&root, cx);
    Some(Config {
        raft_dir,
        raft: raft?,
        vault: vault?,
        kubernetes: kubernetes?,
        bindings,
        calls,
        restarts,
        prometheus,
        health,
        limits,
        log,
        accepted_risks,
    })
}

fn invalid_file(text: String, line: Option<usize>) -> ConfigError {
    let problem = Diagnostic { key: String::new(), line, text };
    ConfigError::Invalid { problems: vec![problem], warnings: Vec::new() }
}
