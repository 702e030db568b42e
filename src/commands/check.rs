//! `check`: checks the configuration, then Kubernetes and Vault with the controller's own rights.
//!
//! It does not disturb a running controller: it binds no port, writes nothing to `raftDir`, and uses no token that it
//! would have to revoke.

mod pods;
pub(super) mod report;
mod trust;

use std::error::Error;

use tokio::time::timeout;
use url::Host;

use self::pods::LIST_LIMIT;
use self::report::{Checked, of_error, of_warnings};
use crate::app::{identity, metrics_tls, settings};
use config::{ClientCas, Config, PeerIdentity, ServingCertificate, Source};
use domain::binding::Rules;
use domain::findings::{Finding, Group, Level};
use domain::ids::Timestamp;
use domain::requested_roles::{RequestedRoles, gather, named};
use domain::rights;
use domain::unbound_pods::UnboundPod;
use kubernetes::access::{self, AccessError};
use kubernetes::client::{self, ClientError, ConfigSource};
use kubernetes::watch::Feed;
use tls::{self, ClusterIdentity};
use util::causes::with_causes;
use util::clock::{Clock, SystemClock};

/// What Kubernetes answers.
#[derive(Default)]
struct KubernetesState {
    findings: Vec<Finding>,
    /// `None` if they are unknown.
    requested_roles: Option<RequestedRoles>,
    unbound_pods: Option<Vec<UnboundPod>>,
}

/// Checks the configuration at `source` and everything that it names. With `all_pods`, also compares all annotated pods
/// with the bindings.
pub(super) async fn check(source: &Source, all_pods: bool) -> Checked {
    let (config, warnings) = match Config::load(source) {
        Ok(loaded) => loaded,
        Err(error) => return Checked { findings: of_error(&error), ..Checked::default() },
    };
    let mut findings = of_warnings(&warnings);
    let unusable = unusable_files(&config, SystemClock.now());
    let (rules, bindings) = bindings(&config);
    findings.push(bindings);
    let configured = unusable.is_empty() && rules.is_some();
    if configured {
        findings.push(Finding::ok(Group::Configuration, format!("{source} can be used")));
    }
    findings.extend(unusable);
    findings.extend(peers(&config.raft.identity));
    findings.extend(address_for_pods(&config));
    // Without usable bindings there is nothing to compare.
    let all_pods = all_pods && rules.is_some();
    let kubernetes = kubernetes(&config, rules.unwrap_or_default(), all_pods).await;
    findings.extend(kubernetes.findings);
    let requested_roles = kubernetes.requested_roles;
    let unknown = requested_roles.is_none();
    let requested_roles = requested_roles.unwrap_or_default();
    let no_pod = requested_roles.roles.is_empty() && requested_roles.refused.is_empty();
    let (roles, mounts) = (certificates(&config), mounts(&config));
    findings.extend(vault::inspect(&settings::vault_options(&config), &requested_roles, &roles, &mounts).await);
    findings.extend(requested_roles.refused);
    if unknown {
        let text = "which AppRoles pods ask for is not known";
        findings.push(Finding::new(Group::AppRoles, Level::Warning, text).remedy("see Kubernetes"));
    } else if no_pod {
        findings.push(Finding::ok(Group::AppRoles, "no annotated pod is pending, so there is no AppRole to check"));
    }
    Checked { findings, configured, unbound_pods: kubernetes.unbound_pods }
}

/// The certificates, keys and CA files that would prevent a start. Those for Vault are checked together with Vault.
fn unusable_files(config: &Config, now: Timestamp) -> Vec<Finding> {
    let mut errors: Vec<tls::Error> = Vec::new();
    if let Some(tls) = &config.prometheus.tls {
        if let Some(ClientCas::File(path)) = &tls.clients {
            errors.extend(metrics_tls::read_cas(path).err());
        }
        if let ServingCertificate::Files { cert, key } = &tls.certificate {
            errors.extend(metrics_tls::read_certificate(cert, key, now).err());
        }
    }
    if let PeerIdentity::Files(paths) = &config.raft.identity {
        errors.extend(ClusterIdentity::from_files(&identity::scope(config), paths, now).err());
    }
    // The message already says what to do.
    let finding = |error: &tls::Error| Finding {
        group: Group::Configuration,
        level: Level::Error,
        cause: with_causes(error),
        remedy: None,
    };
    errors.iter().map(finding).collect()
}

/// `None` if the bindings have an error.
fn bindings(config: &Config) -> (Option<Rules>, Finding) {
    let Some(files) = &config.bindings else {
        let text = "there are no bindings: every pod in a watched namespace may have every AppRole of the policy";
        let warning = Finding::new(Group::Configuration, Level::Warning, text);
        return (Some(Rules::Open), warning.remedy("set bindings.path, see docs/bindings.md"));
    };
    match files.load() {
        Ok(rules) if rules.is_enforced() => {
            let text = format!("bindings: {}", rules.count());
            (Some(rules), Finding::ok(Group::Configuration, text))
        }
        Ok(rules) => {
            let text = format!("bindings: {}, which are not enforced", rules.count());
            let warning = Finding::new(Group::Configuration, Level::Warning, text);
            (Some(rules), warning.remedy("remove bindings.enforce once no pod is reported"))
        }
        // The message already says what to do.
        Err(error) => {
            let cause = error.to_string();
            (None, Finding { group: Group::Configuration, level: Level::Error, cause, remedy: None })
        }
    }
}

fn peers(identity: &PeerIdentity) -> Option<Finding> {
    let PeerIdentity::None { why } = identity else { return None };
    let text = format!("there can be only one replica: replicas could not authenticate each other ({why})");
    Some(Finding::new(Group::Configuration, Level::Warning, text).remedy("set raft.secrets, or run one replica"))
}

/// Pods get `vault.addr` as written, and it may lead them to another address than the controller.
fn address_for_pods(config: &Config) -> Option<Finding> {
    let host = config.vault.addr.url().host()?;
    let home = &config.kubernetes.service_namespace;
    let finding = |cause: String, remedy: String| Finding {
        group: Group::Configuration,
        level: Level::Warning,
        cause,
        remedy: Some(remedy),
    };
    let is_own = match &host {
        Host::Domain(name) => name.trim_end_matches('.') == "localhost",
        Host::Ipv4(address) => address.is_loopback(),
        Host::Ipv6(address) => address.is_loopback(),
    };
    if is_own {
        let cause = format!("vault.addr is {host}, which in a pod is the pod itself");
        return Some(finding(cause, "write an address that pods can reach, or set VAULT_ADDR in them".to_owned()));
    }
    let is_short = matches!(&host, Host::Domain(name) if !name.contains('.'));
    if !is_short || config.kubernetes.watch_namespace.exact() == Some(home) {
        return None;
    }
    let cause =
        format!("vault.addr has the host {host} without a namespace, so pods look for it in their own namespace");
    Some(finding(cause, format!("add its namespace: {host}.{home}.svc, if Vault is in {home}")))
}

fn certificates(config: &Config) -> Vec<vault::CertificateRole> {
    let metrics = config.prometheus.tls.as_ref().and_then(|tls| match &tls.certificate {
        ServingCertificate::VaultPki { mount, role } => Some((mount, role)),
        ServingCertificate::Files { .. } => None,
    });
    let of = |section, (mount, role): (&String, &String)| vault::CertificateRole {
        section,
        mount: mount.clone(),
        role: role.clone(),
    };
    let peers = match &config.raft.identity {
        PeerIdentity::VaultPki(pki) => Some((&pki.mount, &pki.role)),
        _ => None,
    };
    let metrics = metrics.map(|issuer| of("prometheus.tls", issuer));
    metrics.into_iter().chain(peers.map(|issuer| of("raft.tls", issuer))).collect()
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
                add(metrics_tls::CA_BACKENDS, mount);
            }
        }
    }
    if let PeerIdentity::VaultPki(pki) = &config.raft.identity {
        add("raft.tls.vaultCertBackend", &pki.mount);
        for mount in &pki.cas {
            add(identity::CA_BACKENDS, mount);
        }
    }
    mounts
}

async fn kubernetes(config: &Config, rules: Rules, all_pods: bool) -> KubernetesState {
    let failed = |finding| KubernetesState { findings: vec![finding], ..KubernetesState::default() };
    let error = |error: &AccessError| Finding::of(Group::Kubernetes, Level::Error, &error.problem());
    let (kube, at) = match client::connect_from_anywhere().await {
        Ok(connected) => connected,
        Err(cause) => return failed(of_failure(&cause)),
    };
    let mut findings = Vec::new();
    match access::who_am_i(&kube).await {
        Ok(name) => {
            let name = name.map_or_else(String::new, |name| format!(" to {name}"));
            findings.push(Finding::ok(Group::Kubernetes, format!("the API server answers{name}")));
        }
        Err(cause) => return failed(error(&cause)),
    }
    if at == ConfigSource::Kubeconfig {
        let text =
            "the following rights are those of the kubeconfig's user, not those of the controller's service account";
        let warning = Finding::new(Group::Kubernetes, Level::Warning, text);
        findings.push(warning.remedy("run check in the controller's pod to check the service account"));
    }
    let kubernetes = &config.kubernetes;
    let service = (kubernetes.service_namespace.as_str(), kubernetes.service.as_str());
    let service = config.raft.peers.is_empty().then_some(service);
    let mut uses = rights::uses(kubernetes.watch_namespace.exact(), service);
    uses.extend(rights::ca_uses(kubernetes.watch_namespace.exact(), &kubernetes.service));
    if rules.needs_namespaces() {
        uses.extend(rights::namespace_uses());
    }
    match access::review(&kube, uses).await {
        Ok(answers) => findings.extend(rights::findings(&answers)),
        Err(cause) => findings.push(error(&cause)),
    }
    let rules = &trust::with_namespaces(&kube, rules, &mut findings).await;
    findings.push(trust::authentication(&kube, config, rules).await);
    findings.extend(pods::service(&kube, config).await);
    findings.extend(pods::unserved_pods(&kube, config).await);
    let feed = Feed::new(kube, settings::namespaces(&config.kubernetes.watch_namespace));
    let requested_roles = requested_roles(&feed, rules, &mut findings).await;
    let unbound_pods = if all_pods { pods::unbound(&feed, rules, &mut findings).await } else { None };
    KubernetesState { findings, requested_roles, unbound_pods }
}

fn of_failure(error: &ClientError) -> Finding {
    let mut finding = Finding::of(Group::Kubernetes, Level::Error, &error.problem());
    if let Some(cause) = error.source() {
        finding.cause += &format!(": {}", with_causes(cause));
    }
    finding
}

async fn requested_roles(feed: &Feed, rules: &Rules, findings: &mut Vec<Finding>) -> Option<RequestedRoles> {
    let warning = |text: &str| Finding::new(Group::Kubernetes, Level::Warning, text);
    let waiting = match timeout(LIST_LIMIT, feed.waiting()).await {
        Ok(Ok(waiting)) => waiting,
        Ok(Err(error)) => {
            findings.push(warning(&format!("the pods that wait cannot be listed: {}", error.0)));
            return None;
        }
        Err(_) => {
            findings.push(warning(&format!("the pods that wait were not listed within {} s", LIST_LIMIT.as_secs())));
            return None;
        }
    };
    if waiting.rest.truncated {
        findings.push(warning("there are too many pending pods; the AppRoles of some are not checked"));
    }
    if !waiting.rest.undecodable.is_empty() {
        let pods = named(&waiting.rest.undecodable);
        let text = format!("pods that cannot be decoded are not served: {pods}");
        findings.push(warning(&text).remedy("explain pod tells why"));
    }
    findings.push(Finding::ok(Group::Kubernetes, format!("annotated pods that are pending: {}", waiting.pods.len())));
    Some(gather(&waiting.pods, rules))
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
