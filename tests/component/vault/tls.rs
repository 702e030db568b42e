//! Verifying Vault's certificate: the right CA, another CA, the public roots, and CAs from a PKI mount.

use anyhow::{Context as _, Result, ensure};
use delivery::ports::SecretIssuer as _;
use rcgen::{CertificateParams, KeyPair};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;
use support::certificates::new_ca;
use testbed::{ControllerPolicy, poll_until};
use tls::x509::Fingerprint;
use vault::{Ca, ClientCertificate, Options, State, Tls};

use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::suite::{LIMIT, Suite};
use crate::helpers::vault_adapter::{Adapter, options, plain, static_token};

testbed::cases! {
    Shared: a_vault_of_another_ca_is_rejected_with_a_remedy,
    Shared: the_public_roots_reject_a_private_ca,
    Shared: a_wrong_server_name_is_rejected,
    Shared: vault_gets_the_configured_client_certificate,
    Shared: a_ca_from_a_pki_mount_goes_to_init_containers,
    Shared: pods_get_both_roots_during_a_rotation,
    Shared: a_pinned_ca_of_a_pki_mount_must_match,
    Shared: a_pki_mount_without_a_ca_is_named,
}

async fn unreachable(options: Options, words: &[&str]) -> Result<()> {
    let adapter = Adapter::start(options)?;
    let has_words = |state: &State| matches!(state, State::Starting(why) if words.iter().all(|word| why.to_string().contains(word)));
    adapter.until(&format!("an error with {words:?}"), has_words).await?;
    adapter.stop().await
}

async fn a_vault_of_another_ca_is_rejected_with_a_remedy(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    // A CA of another name, and one of the same name with another key.
    for name in ["another-vault", "testbed-vault"] {
        let mut options = options(suite, &token)?;
        options.tls.ca = Ca::File(suite.file("other-ca", new_ca(name)?.pem())?);
        unreachable(options, &["vault.tls.caCert", "vault.tls.vaultCABackends"]).await?;
    }

    Ok(())
}

async fn the_public_roots_reject_a_private_ca(suite: &Suite) -> Result<()> {
    let mut options = options(suite, &suite.token(ControllerPolicy::Full).await?)?;
    options.tls = Tls::default();
    unreachable(options, &["vault.tls.caCert"]).await
}

async fn a_wrong_server_name_is_rejected(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    let mut wrong = options(suite, &token)?;
    wrong.tls.server_name = Some("vault.example.com".to_owned());
    unreachable(wrong, &["vault.tls.serverName"]).await?;

    let mut right = options(suite, &token)?;
    right.tls.server_name = Some("vault.default.svc".to_owned());
    Adapter::ready(right).await?.stop().await
}

async fn vault_gets_the_configured_client_certificate(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    let vault = suite.vault()?;
    let strict = || Ok::<_, anyhow::Error>(Options { address: vault.strict_address(), ..options(suite, &token)? });
    unreachable(strict()?, &["vault.tls.clientCert", "vault.tls.clientKey"]).await?;

    let shown = |certificate: &str, key: &str| -> Result<Options> {
        let mut options = strict()?;
        let (certificate, key) = (suite.file("client.crt", certificate)?, suite.file("client.key", key)?);
        options.tls.client = Some(ClientCertificate { certificate, key });
        Ok(options)
    };

    let (key, parameters) = (KeyPair::generate()?, CertificateParams::new(Vec::new())?);
    let unknown = shown(&parameters.self_signed(&key)?.pem(), &key.serialize_pem())?;
    unreachable(unknown, &["vault.tls.clientCert", "tls_client_ca_file"]).await?;

    let (certificate, key) = vault.client_certificate()?;
    let adapter = Adapter::ready(shown(&certificate, &key)?).await?;
    adapter.wrap(&suite.approle("shown").await?).await??;
    adapter.stop().await
}

/// A PKI mount, and a proxy in front of Vault whose certificate it has signed.
async fn pki_mount(suite: &Suite) -> Result<(String, FaultProxy)> {
    let (vault, mount, ip) = (suite.vault()?, suite.name("pki"), suite.address());
    vault.write(&format!("sys/mounts/{mount}"), &json!({"type": "pki"})).await?;
    vault.write(&format!("{mount}/root/generate/internal"), &json!({"common_name": "pki-ca", "ttl": "1h"})).await?;

    let role = json!({"allow_any_name": true, "allow_ip_sans": true, "max_ttl": "1h"});
    vault.write(&format!("{mount}/roles/server"), &role).await?;

    let wanted = json!({"common_name": "vault", "ip_sans": ip.to_string(), "ttl": "30m"});
    let issued = vault.write(&format!("{mount}/issue/server"), &wanted).await?;
    let text = |key: &str| issued["data"][key].as_str().with_context(|| format!("no {key}")).map(str::as_bytes);
    let certificate = CertificateDer::from_pem_slice(text("certificate")?)?;

    let key = PrivateKeyDer::from_pem_slice(text("private_key")?)?;
    let tls = rustls::ServerConfig::builder_with_provider(testbed::tls_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)?;
    Ok((mount, FaultProxy::start_tls(suite, ip, tls).await?))
}

fn pki(mount: &str, fingerprints: Vec<Fingerprint>) -> Ca {
    Ca::Pki { mounts: vec![mount.to_owned()], fingerprints }
}

fn options_behind(proxy: &FaultProxy, token: &str, ca: Ca) -> Options {
    Options { tls: Tls { ca, ..Tls::default() }, ..plain(&proxy.url(), static_token(token)) }
}

async fn a_ca_from_a_pki_mount_goes_to_init_containers(suite: &Suite) -> Result<()> {
    let (mount, proxy) = pki_mount(suite).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let adapter = Adapter::ready(options_behind(&proxy, &token, pki(&mount, Vec::new()))).await?;
    let bundle = adapter.handle.address().ca_bundle.clone().context("no bundle for init containers")?;
    let issuer = suite.vault()?.read(&format!("{mount}/cert/ca")).await?;
    ensure!(issuer["data"]["certificate"] == bundle.trim(), "another bundle: {bundle}");

    adapter.wrap(&suite.approle("pki").await?).await??;
    adapter.stop().await
}

async fn pods_get_both_roots_during_a_rotation(suite: &Suite) -> Result<()> {
    let (mount, proxy) = pki_mount(suite).await?;
    let (vault, role) = (suite.vault()?, suite.approle("rotation").await?);
    let token = suite.token(ControllerPolicy::Full).await?;
    let adapter = Adapter::ready(options_behind(&proxy, &token, pki(&mount, Vec::new()))).await?;
    vault.write(&format!("{mount}/root/rotate/internal"), &json!({"common_name": "next-ca", "ttl": "1h"})).await?;
    vault.write(&format!("{mount}/root/replace"), &json!({"default": "next"})).await?;

    // While Vault is unavailable the CA is read every few seconds instead of once a minute.
    let sealed = Fault::Answer(503, Vec::new(), r#"{"errors":["Vault is sealed"]}"#);
    for part in ["/secret-id", "/lookup-self"] {
        proxy.inject(part, sealed.clone(), usize::MAX);
    }

    ensure!(adapter.wrap(&role).await?.is_err(), "the fault was passed by");

    poll_until("both roots for init containers", LIMIT, || async {
        let bundle = adapter.handle.address().ca_bundle.clone().unwrap_or_default();
        Ok((CertificateDer::pem_slice_iter(bundle.as_bytes()).count() == 2).then_some(()))
    })
    .await?;

    proxy.heal();
    adapter.wrap(&role).await??;
    adapter.stop().await
}

async fn a_pinned_ca_of_a_pki_mount_must_match(suite: &Suite) -> Result<()> {
    let (mount, proxy) = pki_mount(suite).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let text = Adapter::fatal(options_behind(&proxy, &token, pki(&mount, vec![Fingerprint([7; 32])]))).await?;
    ensure!(text.contains(&mount) && text.contains("vault.tls.caFingerprint"), "{text}");
    ensure!(proxy.seen("lookup-self").is_empty(), "the token was sent to a host that is not the pinned one");

    // The message names the fingerprint, so that an operator can copy it.
    let found = text.split("SHA-256 ").nth(1).and_then(|rest| rest.split(',').next()).context("no fingerprint")?;
    let right = pki(&mount, vec![Fingerprint::parse(found).context("no fingerprint")?]);
    Adapter::ready(options_behind(&proxy, &token, right)).await?.stop().await
}

async fn a_pki_mount_without_a_ca_is_named(suite: &Suite) -> Result<()> {
    let (vault, empty, keyless) = (suite.vault()?, suite.name("empty-pki"), suite.name("keyless-pki"));
    for mount in [&empty, &keyless] {
        vault.write(&format!("sys/mounts/{mount}"), &json!({"type": "pki"})).await?;
    }

    let bundle = json!({"pem_bundle": new_ca("keyless")?.pem()});
    let imported = vault.write(&format!("{keyless}/issuers/import/cert"), &bundle).await?;
    let issuer = json!({"default": imported["data"]["imported_issuers"][0]});
    vault.write(&format!("{keyless}/config/issuers"), &issuer).await?;

    let token = suite.token(ControllerPolicy::Full).await?;
    for (mount, words) in
        [(empty, "no CA certificate"), (keyless, "without its key"), (suite.name("none"), "permission denied")]
    {
        let mut options = options(suite, &token)?;
        options.tls.ca = pki(&mount, Vec::new());
        let text = Adapter::fatal(options).await?;
        ensure!(text.contains("vault.tls.vaultCABackends") && text.contains(&mount) && text.contains(words), "{text}");
    }

    Ok(())
}
