use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, KeyPair, date_time_ymd};
use rustls::version::{TLS12, TLS13};

use super::from_files::{NOW, Pki};
use super::*;
use crate::x509::validity_in;

const NAME: &str = "kubernetes-vault";

fn named(paths: &PeerFiles) -> (ConfiguredFile, ConfiguredFile) {
    (
        ConfiguredFile::new("prometheus.tls.certFile", &paths.cert),
        ConfiguredFile::new("prometheus.tls.certKey", &paths.key),
    )
}

fn server_certificate(pki: &Pki) -> ServerCertificate {
    let (cert, key) = named(&pki.issue(&[NAME], |_| {}));
    ServerCertificate::from_files(&cert, &key, NOW).unwrap_or_else(|error| panic!("{error}"))
}

fn cas(pki: &Pki) -> ScraperCas {
    ScraperCas::from_file(&ConfiguredFile::new("prometheus.tls.caCert", &pki.path("ca.pem")))
        .unwrap_or_else(|e| panic!("{e}"))
}

/// How the server's handshake with `client` ends, as a metric label.
async fn scrape(server: &Arc<rustls::ServerConfig>, client: ClientConfig) -> &'static str {
    let (near, far) = duplex(PIPE_BYTES);
    let connector = TlsConnector::from(Arc::new(client));
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::clone(server));
    let client = async {
        let mut stream = connector.connect(NAME.try_into().unwrap(), near).await?;
        stream.read_u8().await
    };

    let (_, served) = tokio::join!(client, async {
        let mut stream = acceptor.accept(far).await?;
        stream.write_all(b"x").await?;
        stream.flush().await
    });
    served.map_or_else(|error| scraper_error_label(&error), |()| "served")
}

fn scraper(pki: &Pki, change: impl FnOnce(&mut CertificateParams)) -> ClientConfig {
    let read = crate::peer_files::read(&pki.issue(&["prometheus"], change)).unwrap();
    let mut config = accepting_client(Some((read.chain, read.key)), &[&TLS13]);
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    config
}

fn anonymous(version: &'static rustls::SupportedProtocolVersion) -> ClientConfig {
    let mut config = accepting_client(None, &[version]);
    config.alpn_protocols.clear();
    config
}

#[tokio::test]
async fn without_cas_any_client_may_scrape() {
    let config = scraper_config(&server_certificate(&Pki::new()), None).unwrap();
    assert_eq!(scrape(&config, anonymous(&TLS13)).await, "served");
    assert_eq!(scrape(&config, anonymous(&TLS12)).await, "served");
}

// Bad-input row: a scraper without a certificate, with one of another CA, expired, revoked by CA removal.
#[tokio::test]
async fn with_cas_scrapers_need_a_certificate() {
    let (local, other) = (Pki::new(), Pki::new());
    let config = scraper_config(&server_certificate(&local), Some(&cas(&local))).unwrap();
    assert_eq!(scrape(&config, scraper(&local, |_| {})).await, "served");
    assert_eq!(scrape(&config, anonymous(&TLS13)).await, "no_certificate");
    assert_eq!(scrape(&config, anonymous(&TLS12)).await, "no_certificate");
    assert_eq!(scrape(&config, scraper(&other, |_| {})).await, "bad_certificate");

    let expired = |params: &mut CertificateParams| params.not_after = date_time_ymd(2020, 1, 1);
    assert_eq!(scrape(&config, scraper(&local, expired)).await, "bad_certificate");

    let server_only = |params: &mut CertificateParams| {
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    };
    assert_eq!(scrape(&config, scraper(&local, server_only)).await, "bad_certificate");

    let without = scraper_config(&server_certificate(&local), Some(&cas(&other))).unwrap();
    assert_eq!(scrape(&without, scraper(&local, |_| {})).await, "bad_certificate");
}

// Bad-input row: certificate and key that do not match, expired, not yet valid, wrong usage, encrypted key, empty bundle, a
// directory, a half-written file, a file that vanishes.
#[test]
fn unusable_files_are_rejected_with_path_and_reason() {
    let pki = Pki::new();
    let good = || pki.issue(&[NAME], |_| {});
    let expired = |params: &mut CertificateParams| params.not_after = date_time_ymd(2020, 1, 1);
    let future = |params: &mut CertificateParams| params.not_before = date_time_ymd(2030, 1, 1);
    let client_only =
        |params: &mut CertificateParams| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];

    let encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMIGkcanary\n-----END ENCRYPTED PRIVATE KEY-----\n";
    let half = std::fs::read_to_string(good().cert).unwrap();
    let (cert, key) = ("prometheus.tls.certFile", "prometheus.tls.certKey");
    for (paths, named_key, expected) in [
        (PeerFiles { cert: pki.path("missing"), ..good() }, cert, "cannot read"),
        (PeerFiles { cert: pki.dir.path().to_owned(), ..good() }, cert, "cannot read"),
        (PeerFiles { cert: pki.write("half.pem", &half[..half.len() / 2]), ..good() }, cert, "not PEM"),
        (PeerFiles { cert: pki.write("empty.pem", ""), ..good() }, cert, "no PEM certificate"),
        (PeerFiles { key: pki.write("encrypted.key", encrypted), ..good() }, key, "encrypted"),
        (PeerFiles { key: good().key, ..good() }, key, "not the key of the certificate in prometheus.tls.certFile"),
        (pki.issue(&[NAME], expired), cert, "expired"),
        (pki.issue(&[NAME], future), cert, "not valid for another"),
        (pki.issue(&[NAME], client_only), cert, "not for servers"),
    ] {
        let (one, other) = named(&paths);
        let message = util::causes::with_causes(&ServerCertificate::from_files(&one, &other, NOW).err().unwrap());
        assert!(message.contains(named_key) && message.contains(expected), "{expected}: {message}");
        assert!(!message.contains("canary"), "{message}");
    }

    let bundle = ConfiguredFile::new("prometheus.tls.caCert", &pki.write("empty-bundle.pem", "\n"));
    assert!(ScraperCas::from_file(&bundle).err().unwrap().to_string().contains("no PEM certificate"));
}

#[test]
fn certificate_without_usages_is_accepted() {
    let pki = Pki::new();
    let until = date_time_ymd(2028, 1, 1);
    let paths = pki.issue(&[NAME], |params| {
        params.extended_key_usages.clear();
        params.not_after = until;
    });

    let (cert, key) = named(&paths);
    let validity = ServerCertificate::from_files(&cert, &key, NOW).unwrap_or_else(|error| panic!("{error}")).validity;
    assert_eq!(validity.not_after, until.unix_timestamp());

    let pem = std::fs::read_to_string(&paths.cert).unwrap();
    assert_eq!(validity_in(&pem), Some(validity));
    assert_eq!(validity_in("nothing"), None);
}

#[test]
fn certificates_from_vault_need_a_chain_and_a_key() {
    let pki = Pki::new();
    let paths = pki.issue(&[NAME], |_| {});
    let read = |path: &std::path::Path| std::fs::read_to_string(path).unwrap();
    let key = SecretString::from(read(&paths.key));
    assert!(ServerCertificate::from_vault(&read(&paths.cert), &[pki.ca.pem()], &key, NOW).is_ok());

    let other = SecretString::from(KeyPair::generate().unwrap().serialize_pem());
    for (certificate, chain, key) in [
        (read(&paths.cert), String::new(), &key),
        (String::new(), pki.ca.pem(), &key),
        (read(&paths.cert), pki.ca.pem(), &other),
    ] {
        let message = ServerCertificate::from_vault(&certificate, &[chain], key, NOW).err().unwrap().to_string();
        assert!(message.starts_with("the data from Vault's PKI cannot be used"), "{message}");
    }
}
