//! `check`: checks the configuration, then Kubernetes and Vault with the controller's own permissions.
//!
//! It does not disturb a running controller: it binds no port, writes nothing to `raftDir`, and uses no token that it
//! would have to revoke.

mod authentication;
mod bindings;
mod client_errors;
mod cluster;
mod dry_runs;
mod flags;
mod label;
mod pods;
mod report;

use std::io::ErrorKind;
use std::path::Path;

use config::{ClientCas, Config, ConfigError, PeerIdentity, PrometheusTls, ServingCertificate, Source};
use delivery::clock::{Clock, SystemClock};
use diagnostics::check::findings::{Finding, Group, Level, worst};
use diagnostics::check::requested_roles::RequestedRoles;
use diagnostics::remedies::kubectl_exec;
use domain::ids::Timestamp;
use options::certificates::{METRICS_CA_BACKENDS, PEERS_CA_BACKENDS, read_cas, read_certificate};
use tls::{self, ClusterIdentity};
use url::Host;
use util::causes::with_causes;
use util::output::{CommandOutput, EXIT_FAILURE, EXIT_OK, EXIT_UNKNOWN, EXIT_USAGE};
use util::print::View;
use vault::CertificateRole;

pub use self::flags::{AFTER_HELP, Flags};
use self::report::{Checked, of_error, of_warnings};

/// What a command that reads the controller's configuration gets from the command line and the environment.
pub struct Context {
    pub config: Source,
    /// `--namespace`.
    pub namespace: Option<String>,
    /// The command runs outside of a pod, and without `--config`.
    pub is_workstation: bool,
}

/// What the controller in the same container says. It has its own token and connections, so it may fail where `check`
/// succeeds. All is empty if none runs, as before the first start.
#[derive(Default)]
pub struct Running {
    /// Without its CAs, a dry run cannot show a conflict.
    pub cas: Option<String>,
    pub findings: Vec<Finding>,
    /// The replicas that cannot use Vault.
    pub vault_errors: Vec<Finding>,
}

impl Context {
    /// Whether `error` only means that the command must run in the controller's pod.
    pub fn is_misplaced(&self, error: &ConfigError) -> bool {
        self.is_workstation && matches!(error, ConfigError::Read { cause, .. } if cause.kind() == ErrorKind::NotFound)
    }
}

/// `ask_running` takes `raftDir`.
pub async fn run(
    context: &Context,
    flags: &Flags,
    view: View,
    ask_running: impl AsyncFn(&Path) -> Running,
) -> CommandOutput {
    let checked = check(context, flags, ask_running).await;
    let code = match (checked.configured, worst(&checked.findings)) {
        (false, _) => EXIT_USAGE,
        (true, Level::Error) => EXIT_FAILURE,
        (true, Level::Unknown) => EXIT_UNKNOWN,
        (true, Level::Ok | Level::Warning) => EXIT_OK,
    };
    CommandOutput { text: report::report(&checked, view), code }
}

/// Checks the configuration and everything that it names.
async fn check(context: &Context, flags: &Flags, ask_running: impl AsyncFn(&Path) -> Running) -> Checked {
    let source = &context.config;
    let namespace = context.namespace.as_deref();
    if let Some(path) = &flags.bindings {
        return bindings::offline(path, flags, namespace);
    }
    if flags.injection {
        return label::alone(&flags.kubeconfig, namespace).await;
    }

    let (config, warnings) = match Config::load(source) {
        Ok(loaded) => loaded,
        Err(error) if context.is_misplaced(&error) => {
            let finding = Finding::new(Group::Configuration, Level::Error, format!("there is no {source} here"));
            let in_pod = kubectl_exec(None, "check");
            let remedy = format!("use --config PATH or --bindings PATH, or run this in the controller's pod: {in_pod}");
            return Checked { findings: vec![finding.remedy(remedy)], ..Checked::default() };
        }
        Err(error) => return Checked { findings: of_error(&error), ..Checked::default() },
    };

    let mut findings = of_warnings(&warnings);
    let unusable = unusable_files(&config, SystemClock.now());

    let (rules, of_bindings) = bindings::configured(&config);
    findings.extend(of_bindings);

    let configured = unusable.is_empty() && rules.is_some();
    if configured {
        findings.push(Finding::ok(Group::Configuration, format!("{source} can be used")));
    }

    findings.extend(unusable);
    findings.extend(peers(&config.raft.identity));
    findings.extend(address_for_pods(&config));
    findings.extend(restarts(&config));

    let watched = namespace.filter(|namespace| config.kubernetes.watch_namespace.matches(namespace));
    if let (Some(namespace), None) = (namespace, watched) {
        let text = format!("kubernetes.watchNamespace does not include the namespace {namespace}");
        let error = Finding::new(Group::Configuration, Level::Error, text);
        findings.push(error.remedy("add it, or its pods wait without an Event"));
    }

    let running = ask_running(&config.raft_dir).await;
    let kubernetes = cluster::check(&config, rules, flags, namespace, running.cas.as_deref()).await;
    findings.extend(kubernetes.findings);
    findings.extend(vault_and_roles(&config, kubernetes.requested_roles, flags, running).await);
    Checked { findings, configured, unbound_pods: kubernetes.unbound_pods }
}

/// `requested`: `None` if the pods cannot be listed.
async fn vault_and_roles(
    config: &Config,
    requested: Option<RequestedRoles>,
    flags: &Flags,
    running: Running,
) -> Vec<Finding> {
    let unknown = requested.is_none();
    let mut requested = requested.unwrap_or_default();
    for role in &flags.approles {
        requested.roles.entry(role.clone()).or_default().insert(0, "--approle".to_owned());
    }

    let no_role = requested.roles.is_empty() && requested.running.is_empty() && requested.refused.is_empty();
    let mut findings = match options::vault(config) {
        Ok(options) => vault::inspect(&options, &requested, &certificates(config), &mounts(config)).await,
        Err(error) => vec![Finding::new(Group::Vault, Level::Error, error.to_string())],
    };

    let has_vault_error = findings.iter().any(|finding| finding.group == Group::Vault && finding.level == Level::Error);
    findings.extend(running.findings);
    // The replicas would only repeat what `check` has found itself.
    if !has_vault_error {
        findings.extend(running.vault_errors);
    }
    findings.extend(requested.refused);

    if unknown {
        let text = "the AppRoles that pods request are unknown";
        findings.push(Finding::new(Group::AppRoles, Level::Unknown, text).remedy("see the findings under Kubernetes"));
    } else if no_role {
        let text = "no annotated pod is pending, so no AppRole was checked: use check --approle NAME -n NAMESPACE";
        findings.push(Finding::ok(Group::AppRoles, text));
    }

    findings
}

/// The certificates, keys and CA files that would prevent a start. Those for Vault are checked together with Vault.
fn unusable_files(config: &Config, now: Timestamp) -> Vec<Finding> {
    let mut errors: Vec<tls::Error> = Vec::new();
    if let Some(tls) = &config.prometheus.tls {
        if let Some(ClientCas::File(path)) = &tls.clients {
            errors.extend(read_cas(path).err());
        }
        if let ServingCertificate::Files { cert, key } = &tls.certificate {
            errors.extend(read_certificate(cert, key, now).err());
        }
    }

    if let PeerIdentity::Files(paths) = &config.raft.identity {
        errors.extend(ClusterIdentity::from_files(&options::scope(config), paths, now).err());
    }

    // The message already says what to do.
    errors.iter().map(|error| Finding::new(Group::Configuration, Level::Error, with_causes(error))).collect()
}

fn peers(identity: &PeerIdentity) -> Option<Finding> {
    let PeerIdentity::None { why } = identity else { return None };
    let text = format!("there can be only one replica: replicas could not authenticate each other ({why})");
    Some(Finding::new(Group::Configuration, Level::Warning, text).remedy("set raft.secrets, or run one replica"))
}

/// This is not a warning, because many installations want no restarts.
fn restarts(config: &Config) -> Option<Finding> {
    if config.restarts.is_some() {
        return None;
    }

    let text = "rolling restarts are off, so vault-on-change: restart has no effect: restarts.enabled turns them on";
    Some(Finding::ok(Group::Configuration, text))
}

/// Pods get `vault.addr` as written, and it may lead them to another address than the controller.
fn address_for_pods(config: &Config) -> Option<Finding> {
    let host = config.vault.addr.url().host()?;
    let home = &config.kubernetes.service_namespace;
    let finding =
        |cause: String, remedy: String| Finding::new(Group::Configuration, Level::Warning, cause).remedy(remedy);

    let is_own = match &host {
        Host::Domain(name) => name.trim_end_matches('.') == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    };
    if is_own {
        let cause = format!("vault.addr is {host}, which in a pod is the pod itself");
        return Some(finding(cause, "use an address that pods can reach, or set VAULT_ADDR in them".to_owned()));
    }

    let is_short = matches!(&host, Host::Domain(name) if !name.contains('.'));
    if !is_short || config.kubernetes.watch_namespace.exact() == Some(home) {
        return None;
    }

    let cause =
        format!("vault.addr has the host {host} without a namespace, so pods look for it in their own namespace");
    Some(finding(cause, format!("add its namespace: {host}.{home}.svc, if Vault is in {home}")))
}

fn certificates(config: &Config) -> Vec<CertificateRole> {
    let mut roles = Vec::new();
    if let Some(PrometheusTls { certificate: ServingCertificate::VaultPki { mount, role }, .. }) =
        &config.prometheus.tls
    {
        roles.push(CertificateRole { section: "prometheus.tls", mount: mount.clone(), role: role.clone() });
    }

    if let PeerIdentity::VaultPki(pki) = &config.raft.identity {
        roles.push(CertificateRole { section: "raft.tls", mount: pki.mount.clone(), role: pki.role.clone() });
    }

    roles
}

/// The PKI mounts that issue certificates or provide CAs, each once, with the key that names it.
fn mounts(config: &Config) -> Vec<(&'static str, String)> {
    let mut mounts: Vec<(&'static str, String)> = Vec::new();
    let mut add = |key, mount: &String| {
        if mounts.iter().all(|(_, known)| known != mount) {
            mounts.push((key, mount.clone()));
        }
    };

    if let Some(tls) = &config.prometheus.tls {
        if let ServingCertificate::VaultPki { mount, .. } = &tls.certificate {
            add("prometheus.tls.vaultCertBackend", mount);
        }

        if let Some(ClientCas::VaultPki(cas)) = &tls.clients {
            for mount in cas {
                add(METRICS_CA_BACKENDS, mount);
            }
        }
    }

    if let PeerIdentity::VaultPki(pki) = &config.raft.identity {
        add("raft.tls.vaultCertBackend", &pki.mount);
        for mount in &pki.cas {
            add(PEERS_CA_BACKENDS, mount);
        }
    }

    mounts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_that_pods_cannot_use_is_a_warning() {
        let warning = |host: &str, watched: &str| {
            let yaml = format!(
                "vault: {{addr: '{host}:8200', token: t}}\nkubernetes: {{watchNamespace: {watched}, \
                 serviceNamespace: home, service: kv}}\n"
            );
            let (config, _) = Config::parse(&yaml, &|_: &str| None).ok().unwrap();
            address_for_pods(&config).map(|finding| finding.cause + &finding.remedy.unwrap_or_default())
        };

        let (home, other, all) = ("home", "team-a", "'~'");
        assert!(warning("http://vault", other).is_some_and(|text| text.contains("vault.home.svc")));
        assert!(warning("https://VAULT", all).is_some());
        assert_eq!(warning("http://vault", home), None);

        for host in ["http://vault.vault", "https://vault.example", "http://10.0.0.1"] {
            assert_eq!(warning(host, all), None, "{host}");
        }

        for host in ["http://localhost", "http://127.0.0.1", "http://[::1]"] {
            assert!(warning(host, home).is_some_and(|text| text.contains("VAULT_ADDR")), "{host}");
        }
    }
}
