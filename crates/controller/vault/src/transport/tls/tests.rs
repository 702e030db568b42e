use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, date_time_ymd};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use url::Url;

use super::*;
use crate::test_support::fake_vault::{FakeVault, Reply};
use crate::transport::client::Client;
use crate::transport::request::{ApiPath, Request};
use domain::vault_error::VaultError;
use wire::proxies::Proxies;

struct Served {
    /// For `vault.tls.caCert`.
    pem: String,
    config: Arc<ServerConfig>,
}

fn serve(chain: Vec<CertificateDer<'static>>, key: &KeyPair, pem: String) -> Served {
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(tls::crypto::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .unwrap();
    Served { pem, config: Arc::new(config) }
}

/// Issued by a CA of its own.
fn mk_issued(name: &str) -> Served {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);

    let ca_key = KeyPair::generate().unwrap();
    let ca = params.self_signed(&ca_key).unwrap();
    let key = KeyPair::generate().unwrap();
    let leaf = CertificateParams::new(vec![name.to_owned()]).unwrap();
    let leaf = leaf.signed_by(&key, &Issuer::new(params, ca_key)).unwrap();
    serve(vec![leaf.der().clone()], &key, ca.pem())
}

/// `openssl req -x509` marks the certificate as a CA; other tools do not.
fn mk_self_signed(name: &str, is_ca: bool) -> Served {
    let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    if is_ca {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }

    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    serve(vec![certificate.der().clone()], &key, certificate.pem())
}

async fn ask(served: &Served, trust: &Trust<'_>, server_name: Option<&str>) -> Result<(), VaultError> {
    let fake = FakeVault::serve(Some(Arc::clone(&served.config)), |_| Reply::new(200, "{}")).await;
    let tls = Tls { server_name: server_name.map(ToOwned::to_owned), ..Tls::default() };
    let config = client_config(trust, &tls).unwrap();
    let client =
        Client::new(&Url::parse(&fake.url).unwrap(), None, Some(config), &Tls::default(), &Proxies::default()).unwrap();
    client.send(&Request::get(ApiPath::default().then("sys/health"))).await.map(drop)
}

fn bundle(pem: &str) -> Trust<'_> {
    Trust::Bundle { key: "vault.tls.caCert", pem }
}

#[tokio::test]
async fn only_the_configured_ca_is_trusted() {
    let served = mk_issued("127.0.0.1");
    ask(&served, &bundle(&served.pem), None).await.unwrap();
    ask(&served, &Trust::AnyServer, None).await.unwrap();

    for trust in [Trust::Public, bundle(&mk_issued("127.0.0.1").pem)] {
        let error = ask(&served, &trust, None).await.err().unwrap().to_string();
        assert!(error.contains("vault.tls.caCert"), "{error}");
    }
}

#[tokio::test]
async fn ssl_cert_file_replaces_the_public_roots() {
    let (served, other) = (mk_issued("127.0.0.1"), mk_issued("127.0.0.1"));

    fn roots(pem: &str) -> Trust<'_> {
        Trust::Bundle { key: ROOTS, pem }
    }

    ask(&served, &roots(&served.pem), None).await.unwrap();
    ask(&served, &roots(&other.pem), None).await.unwrap_err();
    ask(&served, &roots(&(other.pem.clone() + &served.pem)), None).await.unwrap();

    let own = mk_self_signed("127.0.0.1", true);
    ask(&own, &roots(&own.pem), None).await.unwrap();

    let url = Url::parse("https://127.0.0.1").unwrap();
    let missing = Tls { public_roots: Some("/nowhere/roots.pem".into()), ..Tls::default() };
    let error = config_for(&url, None, &missing).err().unwrap().to_string();
    assert!(error.contains("SSL_CERT_FILE") && error.contains("/nowhere/roots.pem"), "{error}");
    // They are not read for a configured CA, nor for plain http.
    assert!(config_for(&url, Some(&served.pem), &missing).unwrap().is_some());
    assert!(config_for(&Url::parse("http://127.0.0.1").unwrap(), None, &missing).unwrap().is_none());
}

#[tokio::test]
async fn configured_server_name_replaces_the_host() {
    let served = mk_issued("vault.example.com");
    let error = ask(&served, &bundle(&served.pem), None).await.err().unwrap().to_string();
    assert!(error.contains("vault.tls.serverName"), "{error}");
    ask(&served, &bundle(&served.pem), Some("vault.example.com")).await.unwrap();
    ask(&served, &bundle(&served.pem), Some("other.example.com")).await.unwrap_err();
}

#[tokio::test]
async fn self_signed_certificate_can_be_its_own_ca() {
    for is_ca in [true, false] {
        let served = mk_self_signed("127.0.0.1", is_ca);
        ask(&served, &bundle(&served.pem), None).await.unwrap();
        ask(&mk_self_signed("127.0.0.1", is_ca), &bundle(&served.pem), None).await.unwrap_err();
        let other = mk_self_signed("vault.example.com", is_ca);
        ask(&other, &bundle(&other.pem), None).await.unwrap_err();
        ask(&other, &bundle(&other.pem), Some("vault.example.com")).await.unwrap();
    }
}

#[tokio::test]
async fn wildcard_below_a_top_label_is_accepted() {
    let served = mk_issued("*.vault");
    ask(&served, &bundle(&served.pem), Some("vault.vault")).await.unwrap();
    ask(&served, &bundle(&served.pem), Some("vault.other")).await.unwrap_err();
}

#[test]
fn invalid_certificates_are_rejected_with_their_key() {
    for bad in ["", "no pem", "-----BEGIN CERTIFICATE-----\nAAAA\n"] {
        let error = client_config(&bundle(bad), &Tls::default()).err().unwrap();
        assert!(error.to_string().starts_with("vault.tls.caCert: "), "{error}");
    }
    let tls = Tls { server_name: Some("a b".into()), ..Tls::default() };
    assert!(client_config(&Trust::Public, &tls).is_err());
}

fn mk_pair(change: impl FnOnce(&mut CertificateParams)) -> (String, String) {
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    change(&mut params);
    (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
}

// Bad-input row: certificate and key that do not match, expired, not yet valid, wrong usage, encrypted key, empty file, a
// half-written file.
#[test]
fn unusable_client_certificates_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let client = ClientCertificate { certificate: dir.path().join("client.crt"), key: dir.path().join("client.key") };
    let tls = Tls { client: Some(client), ..Tls::default() };
    let client = tls.client.as_ref().unwrap();
    let config = |(certificate, key): &(String, String)| {
        std::fs::write(&client.certificate, certificate).unwrap();
        std::fs::write(&client.key, key).unwrap();
        client_config(&Trust::Public, &tls)
    };
    let good = mk_pair(|_| {});
    assert!(config(&good).is_ok());
    assert!(config(&mk_pair(|params| params.extended_key_usages.clear())).is_ok(), "without usages it is for all");

    let with = |certificate: &str| (certificate.to_owned(), good.1.clone());
    let no_certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let encrypted = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMIGkcanary\n-----END ENCRYPTED PRIVATE KEY-----\n";
    let server_only = vec![ExtendedKeyUsagePurpose::ServerAuth];
    for (pair, at_certificate, says) in [
        (with(""), true, "no PEM certificate"),
        (with(&good.0[..good.0.len() / 2]), true, "not PEM"),
        (with(no_certificate), true, "not an X.509 certificate"),
        (mk_pair(|params| params.not_after = date_time_ymd(2020, 1, 1)), true, "expired"),
        (mk_pair(|params| params.not_before = date_time_ymd(2999, 1, 1)), true, "not valid for another"),
        (mk_pair(|params| params.extended_key_usages = server_only), true, "not for clients"),
        ((good.0.clone(), String::new()), false, "no PEM private key"),
        ((good.0.clone(), encrypted.to_owned()), false, "encrypted"),
        (with(&mk_pair(|_| {}).0), false, "not the key of the certificate in vault.tls.clientCert"),
    ] {
        let message = config(&pair).err().unwrap().to_string();
        let (key, path) = if at_certificate { (CLIENT_CERT, &client.certificate) } else { (CLIENT_KEY, &client.key) };
        assert!(
            message.starts_with(&format!("{key}: {}: ", path.display())) && message.contains(says),
            "{says}: {message}"
        );
        assert!(!message.contains("canary"), "{message}");
    }
}

#[test]
fn unusable_ca_files_are_rejected_with_path_and_reason() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let no_certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    for (content, says) in [("", "no PEM certificate"), (no_certificate, "none of its certificates")] {
        std::fs::write(file.path(), content).unwrap();
        let message = read_cas("vault.tls.caCert", file.path()).err().unwrap().to_string();
        assert!(message.starts_with(&format!("vault.tls.caCert: {}: ", file.path().display())), "{message}");
        assert!(message.contains(says), "{message}");
    }
}
