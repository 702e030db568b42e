//! Changes of the TLS settings while the controller runs. The tests call the steps of [`Connector::run`] without its
//! waits.

use parking_lot::Mutex;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use tempfile::TempDir;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::*;
use crate::options::{ClientCertificate, Login, Tls};
use crate::test_support::fake_vault::{FakeVault, RecordedMetrics, Reply, mk_options};
use delivery::ports::VaultAddress;
use tls::x509::Fingerprint;

type Ca = CertifiedIssuer<'static, KeyPair>;

fn mk_ca() -> Ca {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

/// A server with a certificate from `ca`. With `clients`, it requires a client certificate from that CA.
fn served_by(ca: &Ca, clients: Option<&Ca>) -> Arc<ServerConfig> {
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap().signed_by(&key, ca).unwrap();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();

    let provider = Arc::new(tls::crypto::provider());
    let builder =
        ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions().unwrap();
    let builder = match clients {
        None => builder.with_no_client_auth(),
        Some(clients) => {
            let roots = Arc::new(tls::x509::roots(vec![clients.der().clone()]).unwrap());
            let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider).build().unwrap();
            builder.with_client_cert_verifier(verifier)
        }
    };

    Arc::new(builder.with_single_cert(vec![leaf.der().clone()], key).unwrap())
}

/// A Vault whose mount `pki` returns `named`. It is sealed while `named` is empty.
async fn vault(shows: &Ca, named: &Arc<Mutex<String>>) -> FakeVault {
    strict_vault(shows, named, None).await
}

/// The same, but with `clients` it requires a client certificate from that CA.
async fn strict_vault(shows: &Ca, named: &Arc<Mutex<String>>, clients: Option<&Ca>) -> FakeVault {
    let named = Arc::clone(named);
    FakeVault::serve(Some(served_by(shows, clients)), move |seen| match (seen.path.as_str(), &*named.lock()) {
        ("/v1/pki/ca/pem", pem) if !pem.is_empty() => Reply::new(200, pem),
        // A sealed Vault has a valid certificate, too.
        _ => Reply::new(503, r#"{"errors":["Vault is sealed"]}"#),
    })
    .await
}

/// A fixed address whose backend can be changed. That closes the existing connections.
struct Relay {
    url: String,
    target: watch::Sender<String>,
}

impl Relay {
    async fn to(fake: &FakeVault) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());

        let (target, chosen) = watch::channel(authority(&fake.url));
        tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let mut chosen = chosen.clone();
                tokio::spawn(async move {
                    let to = chosen.borrow_and_update().clone();
                    let mut far = TcpStream::connect(to).await.unwrap();
                    tokio::select! {
                        _ = copy_bidirectional(&mut near, &mut far) => {}
                        _ = chosen.changed() => {}
                    }
                });
            }
        });

        Self { url, target }
    }

    fn now(&self, fake: &FakeVault) {
        self.target.send_replace(authority(&fake.url));
    }
}

fn authority(url: &str) -> String {
    url.trim_start_matches("https://").to_owned()
}

struct Rig {
    options: Options,
    url: Url,
    session: Arc<Session>,
    metrics: Arc<RecordedMetrics>,
    dir: TempDir,
}

impl Rig {
    fn new(address: &str, ca: super::Ca) -> Self {
        let options = Options { tls: Tls { ca, ..Tls::default() }, ..mk_options(address) };
        let url = options.url().unwrap();
        let metrics = Arc::new(RecordedMetrics::default());
        let address = VaultAddress {
            address: address.to_owned(),
            ca_bundle: None,
            namespace: None,
            server_name: None,
            key_exchange: None,
        };
        let session = Arc::new(Session::new(address, Arc::clone(&metrics) as _));
        Self { options, url, session, metrics, dir: tempfile::tempdir().unwrap() }
    }

    /// Adds a client certificate from `ca`.
    fn showing(mut self, ca: &Ca) -> Self {
        let path = |name| self.dir.path().join(name);
        self.options.tls.client = Some(ClientCertificate { certificate: path("tls.crt"), key: path("tls.key") });
        self.renew(ca);
        self
    }

    fn renew(&self, ca: &Ca) {
        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::new(Vec::new()).unwrap().signed_by(&key, ca).unwrap();
        std::fs::write(self.dir.path().join("tls.crt"), certificate.pem()).unwrap();
        std::fs::write(self.dir.path().join("tls.key"), key.serialize_pem()).unwrap();
    }

    async fn connect(&self) {
        self.with(async |connector| connector.connect().await.map(drop).map_err(SetupError::into_vault_error).unwrap())
            .await;
    }

    async fn reload(&self) -> Reload {
        self.with(async |connector| connector.reload(false, true).await).await
    }

    async fn reload_own_certificate(&self) -> Reload {
        self.with(async |connector| connector.reload(true, true).await).await
    }

    /// Checks shortly after the old root was needed. The first request may find its connection closed.
    async fn reload_during_overlap(&self) -> Reload {
        self.with(async |connector| match connector.reload(false, false).await {
            Reload::NoResponse => connector.reload(false, false).await,
            outcome => outcome,
        })
        .await
    }

    async fn with<T>(&self, act: impl AsyncFnOnce(&Connector<'_>) -> T) -> T {
        let proxies = Proxies::default();
        let connector = Connector { options: &self.options, url: &self.url, proxies: &proxies, session: &self.session };
        act(&connector).await
    }

    /// Whether each reload failed.
    fn reloads(&self) -> Vec<bool> {
        self.metrics.reloads.lock().clone()
    }

    /// The number of CAs that init containers receive.
    fn trusted_cas(&self) -> usize {
        tls::pem::certificate_blocks(self.session.address().ca_bundle.as_deref().unwrap_or_default()).count()
    }
}

fn pki(fingerprints: Vec<Fingerprint>) -> super::Ca {
    super::Ca::Pki { mounts: vec!["pki".to_owned()], fingerprints }
}

// A root rotation: the mount returns the new root before Vault presents a certificate of it.
#[tokio::test]
async fn both_roots_are_trusted_during_a_rotation() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(old.pem()));
    let (before, after) = (vault(&old, &named).await, vault(&new, &named).await);
    let relay = Relay::to(&before).await;
    let rig = Rig::new(&relay.url, pki(Vec::new()));
    rig.connect().await;
    assert!(matches!(rig.reload().await, Reload::Unchanged));

    *named.lock() = new.pem();
    assert!(matches!(rig.reload().await, Reload::BothTrusted));
    assert_eq!((rig.trusted_cas(), *rig.metrics.ca_changes.lock()), (2, 1));
    assert!(matches!(rig.reload().await, Reload::BothTrusted), "it is still needed");

    relay.now(&after);
    assert!(matches!(rig.reload_during_overlap().await, Reload::Unchanged), "another node may show the old one");
    assert_eq!(rig.trusted_cas(), 2);
    assert!(matches!(rig.reload().await, Reload::Replaced));
    assert_eq!((rig.trusted_cas(), *rig.metrics.ca_changes.lock()), (1, 2));
    assert!(matches!(rig.reload().await, Reload::Unchanged));
}

#[tokio::test]
async fn client_certificate_is_renewed_behind_a_proxy_that_hides_sys_health() {
    let ca = mk_ca();
    let proxy = FakeVault::serve(Some(served_by(&ca, None)), |_| Reply::new(404, "no route")).await;

    let ca_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca_file, ca.pem()).unwrap();
    let rig = Rig::new(&proxy.url, super::Ca::File(ca_file.path().to_owned())).showing(&ca);
    rig.connect().await;

    rig.renew(&ca);
    assert!(matches!(rig.reload_own_certificate().await, Reload::Replaced));
}

// A temporary man in the middle with its own CA must not become trusted.
#[tokio::test]
async fn unverified_cas_are_trusted_only_at_startup() {
    let (vault_ca, other_ca) = (mk_ca(), mk_ca());
    let genuine = vault(&vault_ca, &Arc::new(Mutex::new(vault_ca.pem()))).await;
    let impostor = vault(&other_ca, &Arc::new(Mutex::new(other_ca.pem()))).await;

    let relay = Relay::to(&genuine).await;
    let rig = Rig::new(&relay.url, pki(Vec::new()));
    rig.connect().await;
    relay.now(&impostor);
    assert!(matches!(rig.reload().await, Reload::NoResponse));
    assert_eq!(rig.session.address().ca_bundle.as_deref(), Some(&*vault_ca.pem()));
    assert_eq!(*rig.metrics.ca_changes.lock(), 0);
}

#[tokio::test]
async fn changed_ca_that_is_not_pinned_is_rejected() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(old.pem()));
    let fake = vault(&old, &named).await;
    let pin = Fingerprint::parse(&ca::fingerprints(&old.pem())).unwrap();
    let rig = Rig::new(&fake.url, pki(vec![pin]));
    rig.connect().await;
    *named.lock() = new.pem();

    let Reload::Rejected(cause) = rig.reload().await else { panic!("it was taken") };
    assert!(cause.contains("vault.tls.caFingerprint"), "{cause}");
    assert_eq!((rig.trusted_cas(), *rig.metrics.ca_changes.lock()), (1, 0));
}

// A man in the middle at startup may add to the genuine response.
#[tokio::test]
async fn init_containers_receive_only_pinned_cas() {
    let (vault_ca, other_ca) = (mk_ca(), mk_ca());
    // This controller ignores such a block, but OpenSSL reads it.
    let added = other_ca.pem().replace("CERTIFICATE", "X509 CERTIFICATE");
    let named = Arc::new(Mutex::new(format!("{added}{}{added}", vault_ca.pem())));
    let fake = vault(&vault_ca, &named).await;

    let pin = Fingerprint::parse(&ca::fingerprints(&vault_ca.pem())).unwrap();
    let rig = Rig::new(&fake.url, pki(vec![pin]));
    rig.connect().await;
    assert_eq!(rig.session.address().ca_bundle.as_deref(), Some(vault_ca.pem().trim_end()));
}

#[tokio::test]
async fn new_ca_file_is_used_once_it_verifies_vault() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(String::new()));
    let (before, after) = (vault(&old, &named).await, vault(&new, &named).await);

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), old.pem()).unwrap();

    let relay = Relay::to(&before).await;
    let rig = Rig::new(&relay.url, super::Ca::File(file.path().to_owned()));
    rig.connect().await;

    for (content, says) in [(new.pem(), "vault.tls.caCert"), (String::new(), "no PEM certificate")] {
        std::fs::write(file.path(), content).unwrap();
        let Reload::Rejected(cause) = rig.reload().await else { panic!("it was taken") };
        assert!(cause.contains(says), "{cause}");
        assert_eq!(rig.session.address().ca_bundle.as_deref(), Some(&*old.pem()));
    }

    std::fs::write(file.path(), new.pem()).unwrap();
    relay.now(&after);
    assert!(matches!(rig.reload().await, Reload::Replaced));
    assert_eq!(rig.session.address().ca_bundle.as_deref(), Some(&*new.pem()), "init containers are given it, too");
    assert!(matches!(rig.options.login, Login::Token { .. }), "no token was needed");
}

// A new CA cannot be tested while Vault is unavailable.
#[tokio::test]
async fn new_ca_file_waits_for_an_unavailable_vault() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(String::new()));
    let (before, after) = (vault(&old, &named).await, vault(&new, &named).await);
    let away = FakeVault::serve(Some(served_by(&old, None)), |_| Reply::Resets).await;

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), old.pem()).unwrap();

    let relay = Relay::to(&before).await;
    let rig = Rig::new(&relay.url, super::Ca::File(file.path().to_owned()));
    rig.connect().await;
    rig.with(async |connector| {
        let mut state = ReloadState::new(connector.watched());
        std::fs::write(file.path(), new.pem()).unwrap();
        relay.now(&away);
        connector.reload_if_due(&mut state).await;
        assert!(rig.reloads().is_empty(), "it would be an alert");

        relay.now(&after);
        connector.reload_if_due(&mut state).await;
        assert_eq!(rig.reloads(), [false]);
    })
    .await;
}

// The first check after the change finds Vault sealed.
#[tokio::test]
async fn new_client_certificate_waits_for_a_sealed_vault() {
    let ca = mk_ca();
    let named = Arc::new(Mutex::new(ca.pem()));
    let fake = vault(&ca, &named).await;
    let rig = Rig::new(&fake.url, pki(Vec::new())).showing(&ca);
    rig.connect().await;
    rig.with(async |connector| {
        let mut state = ReloadState::new(connector.watched());
        rig.renew(&ca);
        named.lock().clear();
        connector.reload_if_due(&mut state).await;
        assert!(rig.reloads().is_empty(), "a sealed Vault is no failure of the files");

        *named.lock() = ca.pem();
        connector.reload_if_due(&mut state).await;
        assert_eq!(rig.reloads(), [false]);

        connector.reload_if_due(&mut state).await;
        assert_eq!(rig.reloads(), [false], "it is in use");
    })
    .await;
}

#[tokio::test]
async fn new_client_certificate_replaces_a_rejected_one() {
    let (ca, old, new) = (mk_ca(), mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(ca.pem()));
    let before = strict_vault(&ca, &named, Some(&old)).await;

    let after = strict_vault(&ca, &named, Some(&new)).await;
    let relay = Relay::to(&before).await;
    let rig = Rig::new(&relay.url, pki(Vec::new())).showing(&old);
    rig.connect().await;
    relay.now(&after);
    assert!(matches!(rig.reload_own_certificate().await, Reload::NoResponse));

    rig.renew(&new);
    assert!(matches!(rig.reload_own_certificate().await, Reload::Replaced));
    assert!(matches!(rig.reload().await, Reload::Unchanged));
}

// A mount may return its new root long before Vault presents a certificate of it.
#[tokio::test]
async fn client_certificate_is_renewed_during_a_rotation() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(old.pem()));
    let fake = vault(&old, &named).await;
    let rig = Rig::new(&fake.url, pki(Vec::new())).showing(&old);
    rig.connect().await;
    *named.lock() = new.pem();
    assert!(matches!(rig.reload().await, Reload::BothTrusted));

    let used = rig.session.client().unwrap();
    assert!(matches!(rig.reload().await, Reload::BothTrusted));
    assert!(Arc::ptr_eq(&used, &rig.session.client().unwrap()), "nothing is new");

    rig.renew(&old);
    assert!(matches!(rig.reload_own_certificate().await, Reload::BothTrusted));
    assert!(!Arc::ptr_eq(&used, &rig.session.client().unwrap()), "the new one is not shown");
    assert_eq!(rig.trusted_cas(), 2);
}

#[tokio::test]
async fn client_certificate_is_renewed_during_the_overlap() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(old.pem()));
    let (before, after) = (vault(&old, &named).await, vault(&new, &named).await);
    let relay = Relay::to(&before).await;
    let rig = Rig::new(&relay.url, pki(Vec::new())).showing(&old);
    rig.connect().await;
    *named.lock() = new.pem();
    assert!(matches!(rig.reload().await, Reload::BothTrusted));

    relay.now(&after);
    assert!(matches!(rig.reload_during_overlap().await, Reload::Unchanged));

    let used = rig.session.client().unwrap();
    rig.renew(&old);

    let outcome = rig.with(async |connector| connector.reload(true, false).await).await;
    assert!(matches!(outcome, Reload::BothTrusted));
    assert!(!Arc::ptr_eq(&used, &rig.session.client().unwrap()), "the new one is not shown");
    assert_eq!(rig.trusted_cas(), 2);
}

#[tokio::test]
async fn failure_ends_when_the_old_ca_returns() {
    let (old, new) = (mk_ca(), mk_ca());
    let named = Arc::new(Mutex::new(old.pem()));
    let fake = vault(&old, &named).await;

    let pin = Fingerprint::parse(&ca::fingerprints(&old.pem())).unwrap();
    let rig = Rig::new(&fake.url, pki(vec![pin]));
    rig.connect().await;
    rig.with(async |connector| {
        let mut state = ReloadState::new(connector.watched());
        for (names, reloads) in [(&new, &[true][..]), (&new, &[true]), (&old, &[true, false])] {
            *named.lock() = names.pem();
            state.polled -= MOUNT_POLL_INTERVAL;
            connector.reload_if_due(&mut state).await;
            assert_eq!(rig.reloads(), reloads);
        }
    })
    .await;
}
