//! Identities from files, under a CA that issues certificates for others as well.

use std::cell::Cell;
use std::fs;
use std::path::PathBuf;

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair, SanType,
    date_time_ymd,
};
use rustls::version::TLS13;
use tempfile::TempDir;

use super::*;
use crate::peer_files;
use domain::ids::Timestamp;

pub(super) const NOW: Timestamp = Timestamp(1_800_000_000_000);

pub(super) const DNS_NAME: &str = "kubernetes-vault.kube-system.svc";

pub(super) struct Pki {
    pub(super) dir: TempDir,
    issued: Cell<u32>,
    pub(super) ca: CertifiedIssuer<'static, KeyPair>,
}

impl Pki {
    pub(super) fn new() -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "the company's CA");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);

        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("ca.pem"), ca.pem()).unwrap();
        Self { dir, issued: Cell::new(0), ca }
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(super) fn write(&self, name: &str, content: &str) -> PathBuf {
        fs::write(self.path(name), content).unwrap();
        self.path(name)
    }

    /// For server and client authentication, unless `change` says otherwise.
    pub(super) fn issue(&self, names: &[&str], change: impl FnOnce(&mut CertificateParams)) -> PeerFiles {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, DNS_NAME);
        params.subject_alt_names = names
            .iter()
            .map(|name| {
                let text = (*name).try_into().unwrap();
                if name.contains("://") { SanType::URI(text) } else { SanType::DnsName(text) }
            })
            .collect();

        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        change(&mut params);

        let certificate = params.signed_by(&key, &self.ca).unwrap();
        self.issued.set(self.issued.get() + 1);

        let stem = self.issued.get();
        PeerFiles {
            cert: self.write(&format!("{stem}.pem"), &certificate.pem()),
            key: self.write(&format!("{stem}.key"), &key.serialize_pem()),
            ca: self.path("ca.pem"),
        }
    }
}

pub(super) fn load(paths: &PeerFiles) -> ClusterIdentity {
    ClusterIdentity::from_files(&scope(), paths, NOW).unwrap_or_else(|error| panic!("{error}"))
}

fn load_error(paths: &PeerFiles) -> String {
    match ClusterIdentity::from_files(&scope(), paths, NOW) {
        Ok(_) => panic!("accepted {paths:?}"),
        Err(error) => util::causes::with_causes(&error),
    }
}

#[tokio::test]
async fn each_accepted_name_is_a_peer() {
    let pki = Pki::new();
    let uri = load(&pki.issue(&["kubernetes-vault://kube-system/kubernetes-vault/peer"], |_| {}));
    for names in [
        &[DNS_NAME][..],
        &["kubernetes-vault.kube-system"],
        &["Kubernetes-Vault.Kube-System.SVC"],
        &["kubernetes-vault", DNS_NAME, "kubernetes-vault.kube-system.svc.cluster.local"],
    ] {
        assert_connect(&uri, &load(&pki.issue(names, |_| {}))).await;
    }

    // No extended key usage allows every usage.
    assert_connect(&uri, &load(&pki.issue(&[DNS_NAME], |params| params.extended_key_usages.clear()))).await;
}

#[tokio::test]
async fn certificate_of_another_service_is_rejected() {
    let pki = Pki::new();
    let local = load(&pki.issue(&[DNS_NAME], |_| {}));
    for name in [
        "grafana.kube-system.svc",
        "kubernetes-vault.other.svc",
        // Any namespace may have a service of this name.
        "kubernetes-vault",
        "*.kube-system.svc",
        "kubernetes-vault.kube-system.svc.evil.example",
        "kubernetes-vault://kube-system/grafana/peer",
        "kubernetes-vault://kube-system/kubernetes-vault/peer/",
    ] {
        let paths = pki.issue(&[name], |_| {});
        // The server rejects it, tested with a client that accepts any server.
        let read = peer_files::read(&paths).unwrap();
        let (called, served) =
            connect_accepting(accepting_client(Some((read.chain, read.key)), &[&TLS13]), &local).await;
        assert_eq!(served, Err(PeerTlsError::AnotherName), "{name}");
        assert_eq!(called, Err(PeerTlsError::NotAccepted("it does not name the peer's service".to_owned())));

        // The client rejects it.
        let (called, served) = connect_to_accepting_server(&local, &paths).await;
        assert_eq!(called, Err(PeerTlsError::AnotherName), "{name}");
        assert_eq!(served, Err(PeerTlsError::NotAccepted("it does not name the peer's service".to_owned())));

        // It is also rejected when it is loaded.
        let message = load_error(&paths);
        assert!(
            message.starts_with("raft.tls.certFile (") && message.contains("does not name this service"),
            "{message}"
        );
        assert!(
            message.contains(DNS_NAME) && message.contains("kubernetes-vault://kube-system/kubernetes-vault/peer"),
            "{message}"
        );
    }
}

/// Connects to a server that accepts any client, with the certificate in `paths`.
async fn connect_to_accepting_server(client: &ClusterIdentity, paths: &PeerFiles) -> (Outcome, Outcome) {
    let read = peer_files::read(paths).unwrap();
    let mut config = rustls::ServerConfig::builder_with_provider(Arc::new(crate::crypto::provider()))
        .with_protocol_versions(&[&TLS13])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(read.chain, read.key)
        .unwrap();
    config.alpn_protocols = Channel::Raft.alpn();

    let (near, far) = duplex(PIPE_BYTES);
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let (called, served) = tokio::join!(call(client.connect(Channel::Raft, near)), async {
        let mut received = vec![0; 4];
        acceptor.accept(far).await?.read_exact(&mut received).await?;
        io::Result::Ok(received)
    });
    (called.map_err(|error| explain(&error)), served.map_err(|error| explain(&error)))
}

#[tokio::test]
async fn another_ca_is_rejected() {
    let (pki, other) = (Pki::new(), Pki::new());
    let (local, remote) = (load(&pki.issue(&[DNS_NAME], |_| {})), load(&other.issue(&[DNS_NAME], |_| {})));
    let (called, served) = connect_both(&local, &remote).await;
    assert_eq!(called, Err(PeerTlsError::AnotherCa));
    assert_eq!(served, Err(PeerTlsError::NotAccepted("it is from another CA".to_owned())));

    let (called, _) = connect_both(&derived(TOKEN, &scope()), &local).await;
    assert_eq!(called, Err(PeerTlsError::AnotherCa));

    // While a CA is replaced, the file holds both.
    let both = pki.write("both.pem", &(pki.ca.pem() + &other.ca.pem()));
    let old = load(&PeerFiles { ca: both.clone(), ..pki.issue(&[DNS_NAME], |_| {}) });
    let new = load(&PeerFiles { ca: both, ..other.issue(&[DNS_NAME], |_| {}) });
    assert_connect(&old, &new).await;
}

#[test]
fn errors_name_the_file() {
    let pki = Pki::new();
    let good = || pki.issue(&[DNS_NAME], |_| {});
    let (cert, key, ca) = ("raft.tls.certFile", "raft.tls.certKey", "raft.tls.caCert");
    let empty = pki.write("empty.pem", "");
    let broken = pki.write("broken.pem", "-----BEGIN CERTIFICATE-----\ncanary!\n-----END CERTIFICATE-----\n");

    let pkcs8 = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMIGkcanary\n-----END ENCRYPTED PRIVATE KEY-----\n";
    let old = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: x\n\ncanary\n-----END RSA PRIVATE KEY-----\n";
    let (pkcs8, old) = (pki.write("pkcs8.key", pkcs8), pki.write("old.key", old));
    let another_key = pki.issue(&["another.example"], |_| {}).key;
    let dir = pki.dir.path().to_owned();
    let large = pki.write("large.pem", &"x".repeat(1024 * 1024 + 1));
    let other_ca = pki.write("other-ca.pem", &Pki::new().ca.pem());

    let expired = |params: &mut CertificateParams| params.not_after = date_time_ymd(2020, 1, 1);
    let future = |params: &mut CertificateParams| params.not_before = date_time_ymd(2030, 1, 1);
    let one_role = |params: &mut CertificateParams| params.extended_key_usages.truncate(1);
    for (paths, key, expected) in [
        (PeerFiles { cert: pki.path("missing"), ..good() }, cert, "No such file"),
        (PeerFiles { cert: dir.clone(), ..good() }, cert, "not a regular file"),
        (PeerFiles { cert: empty.clone(), ..good() }, cert, "no PEM certificate"),
        (PeerFiles { cert: broken.clone(), ..good() }, cert, "not PEM"),
        (PeerFiles { cert: good().key, ..good() }, cert, "no PEM certificate"),
        (PeerFiles { cert: large, ..good() }, cert, "larger than"),
        (PeerFiles { key: dir.clone(), ..good() }, key, "not a regular file"),
        (PeerFiles { key: empty.clone(), ..good() }, key, "no PEM private key"),
        (PeerFiles { key: good().cert, ..good() }, key, "no PEM private key"),
        (PeerFiles { key: pkcs8, ..good() }, key, "encrypted"),
        (PeerFiles { key: old, ..good() }, key, "encrypted"),
        (PeerFiles { key: another_key, ..good() }, key, "not the key of the certificate"),
        (PeerFiles { ca: empty, ..good() }, ca, "no PEM certificate"),
        (PeerFiles { ca: broken, ..good() }, ca, "not PEM"),
        (PeerFiles { ca: dir, ..good() }, ca, "not a regular file"),
        (PeerFiles { ca: other_ca, ..good() }, cert, "did not issue it"),
        (pki.issue(&[DNS_NAME], expired), cert, "expired"),
        (pki.issue(&[DNS_NAME], future), cert, "not valid yet"),
        (pki.issue(&[DNS_NAME], one_role), cert, "both server and client"),
        (pki.issue(&[], |_| {}), cert, "does not name this service"),
    ] {
        let path = match key {
            "raft.tls.certFile" => &paths.cert,
            "raft.tls.certKey" => &paths.key,
            _ => &paths.ca,
        };

        let message = load_error(&paths);
        assert!(message.contains(key) && message.contains(&path.display().to_string()), "{message}");
        assert!(message.contains(expected), "{expected}: {message}");
        assert!(!message.contains("canary"), "{message}");
    }
}
