//! The command lines of the servers.

use std::net::Ipv4Addr;
use std::path::Path;

use crate::network::SERVICE_RANGE;

pub(crate) const API_PORT: u16 = 6443;

#[derive(Clone, Debug, Default)]
pub struct ControlPlaneOptions {
    /// Writes the metadata of each request to [`crate::ControlPlane::audit_log`].
    pub audit: bool,
    /// Additional flags for the API server.
    pub api_server_flags: Vec<String>,
    /// Turns off the controller that writes warnings into the status of each new admission policy. It needs seconds of CPU
    /// time for our chart, and admission does not depend on it.
    pub without_type_checks: bool,
}

/// Logs requests without bodies, which is enough to count them.
pub(super) const AUDIT_POLICY: &str =
    "apiVersion: audit.k8s.io/v1\nkind: Policy\nomitStages: [RequestReceived]\nrules: [{level: Metadata}]\n";
/// Enough for a few hundred pods at once. The defaults (20 and 30) would slow a case down.
const CLIENT_RATE: [&str; 2] = ["--kube-api-qps=1000", "--kube-api-burst=2000"];

/// Kubernetes 1.36 has `fileKeyRef` and MutatingAdmissionPolicy by default. These two versions have them as options.
const GATED_VERSIONS: [u32; 2] = [34, 35];
const GATES: [&str; 2] = [
    "--feature-gates=EnvFiles=true,MutatingAdmissionPolicy=true",
    "--runtime-config=admissionregistration.k8s.io/v1beta1=true",
];

/// An older controller manager may refuse the name of that controller.
const FIRST_WITH_TYPE_CHECKS: u32 = 30;

/// etcd listens on a loopback address, which pods cannot reach.
fn loopback(ip: Ipv4Addr) -> Ipv4Addr {
    let [.., last] = ip.octets();
    Ipv4Addr::new(127, 0, 0, last)
}

fn etcd_url(ip: Ipv4Addr) -> String {
    format!("http://{}:2379", loopback(ip))
}

pub(super) fn etcd(directory: &Path, ip: Ipv4Addr) -> Vec<String> {
    let client = etcd_url(ip);
    let peer = format!("http://{}:2380", loopback(ip));
    vec![
        "--name=testbed".into(),
        format!("--data-dir={}", directory.join("etcd").display()),
        format!("--listen-client-urls={client}"),
        format!("--advertise-client-urls={client}"),
        format!("--listen-peer-urls={peer}"),
        format!("--initial-advertise-peer-urls={peer}"),
        format!("--initial-cluster=testbed={peer}"),
        // The data is on a tmpfs, so syncing is useless.
        "--unsafe-no-fsync".into(),
        "--log-level=warn".into(),
    ]
}

pub(super) fn api_server(directory: &Path, ip: Ipv4Addr, minor: u32, options: &ControlPlaneOptions) -> Vec<String> {
    let file = |name: &str| directory.join(name).display().to_string();
    let mut flags = vec![
        format!("--etcd-servers={}", etcd_url(ip)),
        format!("--bind-address={ip}"),
        format!("--advertise-address={ip}"),
        format!("--secure-port={API_PORT}"),
        format!("--tls-cert-file={}", file("apiserver.crt")),
        format!("--tls-private-key-file={}", file("apiserver.key")),
        format!("--client-ca-file={}", file("ca.crt")),
        "--authorization-mode=Node,RBAC".into(),
        "--kubelet-preferred-address-types=InternalIP".into(),
        "--service-account-issuer=https://kubernetes.default.svc".into(),
        format!("--service-account-signing-key-file={}", file("accounts.key")),
        format!("--service-account-key-file={}", file("accounts.pub")),
        format!("--service-cluster-ip-range={SERVICE_RANGE}"),
        "--allow-privileged=true".into(),
        "--profiling=false".into(),
    ];

    if GATED_VERSIONS.contains(&minor) {
        flags.extend(GATES.map(str::to_owned));
    }
    if minor == 37 {
        // `defaultUser` of a volume, which 1.38 has by default.
        flags.push("--feature-gates=AtomicWriteVolumeUserFields=true".into());
    }

    if options.audit {
        flags.push(format!("--audit-policy-file={}", file("audit-policy.yaml")));
        flags.push(format!("--audit-log-path={}", file("audit.log")));
        // No rotation, because a case counts requests in one file.
        flags.push("--audit-log-maxsize=1000000".into());
    }

    flags.extend(options.api_server_flags.iter().cloned());
    flags
}

pub(super) fn controller_manager(
    directory: &Path,
    ip: Ipv4Addr,
    minor: u32,
    options: &ControlPlaneOptions,
) -> Vec<String> {
    let file = |name: &str| directory.join(name).display().to_string();
    let mut flags = vec![
        format!("--kubeconfig={}", file("system-kube-controller-manager.kubeconfig")),
        "--use-service-account-credentials".into(),
        format!("--service-account-private-key-file={}", file("accounts.key")),
        format!("--root-ca-file={}", file("ca.crt")),
        "--leader-elect=false".into(),
        format!("--bind-address={}", loopback(ip)),
        "--profiling=false".into(),
    ];

    if options.without_type_checks && minor >= FIRST_WITH_TYPE_CHECKS {
        flags.push("--controllers=*,-validatingadmissionpolicy-status-controller".into());
    }

    flags.extend(CLIENT_RATE.map(str::to_owned));
    flags.extend(no_insecure_port(minor));
    flags
}

pub(super) fn scheduler(directory: &Path, ip: Ipv4Addr, minor: u32) -> Vec<String> {
    let mut flags = vec![
        format!("--kubeconfig={}", directory.join("system-kube-scheduler.kubeconfig").display()),
        "--leader-elect=false".into(),
        format!("--bind-address={}", loopback(ip)),
        "--profiling=false".into(),
    ];
    flags.extend(CLIENT_RATE.map(str::to_owned));
    flags.extend(no_insecure_port(minor));
    flags
}

/// Up to Kubernetes 1.21 these servers have a second port on all addresses, which another testbed would need too.
fn no_insecure_port(minor: u32) -> Option<String> {
    (minor <= 21).then(|| "--port=0".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_audit_log_is_an_option() {
        let ip = Ipv4Addr::new(10, 76, 0, 11);
        let has_audit = |audit| {
            let options = ControlPlaneOptions { audit, ..ControlPlaneOptions::default() };
            let flags = api_server(Path::new("/x"), ip, 36, &options);
            flags.contains(&"--audit-log-path=/x/audit.log".to_owned())
        };
        assert!(has_audit(true));
        assert!(!has_audit(false));
    }

    #[test]
    fn two_testbeds_have_two_etcds() {
        assert_ne!(etcd_url(Ipv4Addr::new(10, 76, 0, 11)), etcd_url(Ipv4Addr::new(10, 76, 0, 12)));
    }
}
