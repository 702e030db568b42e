//! `check` names each failure of configuration, token and Vault in one sentence.

use anyhow::{Context as _, Result, ensure};
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use rustls::pki_types::PrivateKeyDer;
use serde_json::json;
use support::certificates::new_ca;
use support::simulated_init_container::{Reaction, Receiver};
use testbed::ControllerPolicy;

use crate::helpers::commands::{Checked, Printed, STANDBY, found};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::namespace;
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: check_names_each_invalid_configuration_key,
    Shared: check_explains_each_unsuitable_token,
    Shared: check_distinguishes_each_vault_error,
    Shared: check_explains_each_rejected_certificate,
    Shared: check_finds_invalid_certificates_of_the_controller,
}

const SOUND: &str = "vault:\n  addr: http://vault:8200\n  token: hvs.canary\nkubernetes:\n  watchNamespace: default\n  \
                     serviceNamespace: default\n  service: kubernetes\n";

async fn check_names_each_invalid_configuration_key(suite: &Suite) -> Result<()> {
    let instead = |old: &str, new: &str| SOUND.replace(old, new).into_bytes();
    for (name, content, words) in [
        ("type", instead("addr: http://vault:8200", "addr: [hvs.canary]"), ["vault.addr (line 2)", "single value"]),
        ("mapping", instead(SOUND, "- hvs.canary\n"), ["the file", "mapping of keys"]),
        ("twice", instead("  token", "  addr: http://hvs.canary\n  token"), ["vault.addr (line 3)", "set twice"]),
        (
            "regex",
            instead("watchNamespace: default", "watchNamespace: '~('"),
            ["kubernetes.watchNamespace (line 5)", ""],
        ),
        ("duration", instead("  token", "  wrappingTTL: soon\n  token"), ["vault.wrappingTTL (line 3)", "such as 60s"]),
        ("nothing", instead("  token", "  wrappingTTL: 0\n  token"), ["vault.wrappingTTL (line 3)", "one second"]),
        ("url", instead("http://vault:8200", "vault:8200"), ["vault.addr (line 2)", "https://"]),
        ("empty", Vec::new(), ["vault.addr", "is required"]),
        ("yaml", instead("token: hvs.canary", "token: [hvs.canary"), ["the file", "YAML"]),
        ("bytes", vec![0xff, 0xfe, b'a'], ["the file", "UTF-8"]),
    ] {
        let config = suite.file(name, content)?;
        let printed = Checked { config, kubeconfig: suite.bed.kubeconfig() }.run().await?;
        found(&printed, 2, "error", &words).with_context(|| name.to_owned())?;
        ensure!(!printed.text.contains("canary"), "{name}: a value was printed: {}", printed.text);
    }

    let directory = Checked { config: suite.bed.directory().to_owned(), kubeconfig: suite.bed.kubeconfig() };
    found(&directory.run().await?, 2, "error", &["cannot read the configuration file", "directory", "--config"])
}

async fn check_explains_each_unsuitable_token(suite: &Suite) -> Result<()> {
    let vault = suite.vault()?;
    let fixed = json!({"policies": ["default"], "renewable": false, "ttl": "1h"});
    let roleless = json!({"policies": ["default"], "period": "1h"});
    let capped = json!({"period": "1h", "explicit_max_ttl": "2h", "renewable": true});

    let revoked = suite.token(ControllerPolicy::Full).await?;
    vault.write("auth/token/revoke", &json!({"token": revoked})).await?;

    let hidden = suite.name("hidden");
    vault.write(&format!("auth/token/roles/{hidden}"), &json!({"period": "1h", "renewable": true})).await?;

    let hidden = format!("auth/token/create/{hidden}");
    for (token, words) in [
        (suite.create_token("auth/token/create", fixed).await?, ["it is not renewable", "renewable=true"]),
        (suite.create_token("auth/token/create", roleless).await?, ["not created from a token role", "-role="]),
        (suite.token_of_role(capped).await?, ["has an explicit max TTL", "explicit_max_ttl=0"]),
        (suite.token_of_role(json!({"renewable": true})).await?, ["has no period", "set period="]),
        (suite.create_token(&hidden, json!({"policies": ["default"]})).await?, ["cannot be read", "allow read on"]),
        (revoked, ["Vault refuses vault.token", "provide a valid token"]),
    ] {
        let printed = Checked::new(suite, "default", &token)?.run().await?;
        found(&printed, 1, "error", &words)?;
        ensure!(!printed.text.contains(&token), "the token was printed");
    }

    Ok(())
}

async fn check_distinguishes_each_vault_error(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    let other = FaultProxy::start(suite).await?;
    let to = |path: &str| vec![("Location", format!("{}/v1/{path}", other.url()))];
    let host = format!("redirects to another host ({})", other.url());

    let answer = |status, head, body| Fault::Answer(status, head, body);
    let own_error = r#"{"errors":["internal error"]}"#;
    let lookup = "auth/token/lookup-self";
    let rows = [
        (
            vec![("sys/health", answer(302, to("sys/health"), ""))],
            vec![host.as_str(), "always leads to the active node"],
        ),
        (vec![(lookup, answer(307, to(lookup), ""))], vec![host.as_str()]),
        (
            vec![("sys/health", answer(429, vec![], STANDBY)), (lookup, answer(307, to(lookup), ""))],
            vec!["a standby that does not forward", "always leads to the active node"],
        ),
        (vec![(lookup, answer(429, vec![("Retry-After", "7".into())], ""))], vec!["limits the rate", "quota"]),
        (vec![(lookup, answer(500, vec![], own_error))], vec!["Vault answers 500", "Vault's log"]),
        (
            vec![("", answer(502, vec![], "<html>bad gateway</html>"))],
            vec!["the answer 502 does not come from Vault", "load balancer"],
        ),
        (vec![(lookup, Fault::Truncate)], vec!["Vault cannot be reached"]),
        (vec![("sys/health", Fault::Reset)], vec!["Vault cannot be reached"]),
        // Takes ten seconds, the limit of a request.
        (vec![(lookup, Fault::Hang)], vec!["did not answer in time", "overloaded"]),
    ];

    for (faults, words) in rows {
        let proxy = FaultProxy::start(suite).await?;
        for (path, fault) in faults {
            proxy.inject(path, fault, usize::MAX);
        }

        let printed = Checked::with(suite, "default", &token, &proxy.url(), "")?.run().await?;
        found(&printed, 1, "error", &words)?;
        ensure!(printed.findings("error")?.len() == 1, "more than the cause: {}", printed.text);
    }

    ensure!(other.seen("").is_empty(), "another host was asked");
    Ok(())
}

/// A proxy in front of Vault whose certificate is valid in these years, and the CA file for it.
async fn serving_from(suite: &Suite, years: std::ops::Range<i32>) -> Result<(FaultProxy, String)> {
    let (ca, ip) = (new_ca("ca")?, suite.address());
    let (mut leaf, key) = (CertificateParams::new(vec![ip.to_string()])?, KeyPair::generate()?);
    leaf.not_before = date_time_ymd(years.start, 1, 1);
    leaf.not_after = date_time_ymd(years.end, 1, 1);

    let leaf = leaf.signed_by(&key, &ca)?.der().clone();
    let key = PrivateKeyDer::try_from(key.serialize_der()).map_err(anyhow::Error::msg)?;
    let tls = rustls::ServerConfig::builder_with_provider(testbed::tls_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![leaf], key)?;
    Ok((FaultProxy::start_tls(suite, ip, tls).await?, trusting(suite, &ca.pem())?))
}

/// Configuration lines that trust these certificates.
fn trusting(suite: &Suite, pem: &str) -> Result<String> {
    Ok(format!("  tls: {{caCert: {}}}\n", suite.file("trusted", pem)?.display()))
}

async fn check_explains_each_rejected_certificate(suite: &Suite) -> Result<()> {
    let token = suite.token(ControllerPolicy::Full).await?;
    let (expired, trusts_expired) = serving_from(suite, 2020..2021).await?;
    let (early, trusts_early) = serving_from(suite, 4000..4001).await?;
    let clear = FaultProxy::start(suite).await?;
    let answers = Receiver::start(suite.address(), &[Reaction::PlainHttp]).await?;

    let vault = suite.vault()?.address();
    let (none, right_ca) = (String::new(), trusting(suite, &suite.vault()?.ca().context("no TLS")?)?);
    let namesake = trusting(suite, &new_ca("testbed-vault")?.pem())?;
    for (address, tls, words) in [
        (expired.url(), trusts_expired, ["certificate expired", "renew Vault's certificate"]),
        (early.url(), trusts_early, ["not valid yet", "clock"]),
        (vault.to_owned(), namesake, ["invalid peer certificate", "vault.tls.caCert"]),
        (
            suite.vault()?.strict_address(),
            right_ca.clone(),
            ["Vault requires a client certificate", "vault.tls.clientCert"],
        ),
        // The first closes the connection on anything but HTTP; the second answers, as Vault does.
        (clear.url().replace("http://", "https://"), right_ca.clone(), ["handshake", "whether Vault uses http://"]),
        (format!("https://{}:50000", answers.ip), right_ca, ["speaks http", "write http:// in vault.addr"]),
        (vault.replace("https://", "http://"), none, ["speaks https", "write https:// in vault.addr"]),
    ] {
        let printed = Checked::with(suite, "default", &token, &address, &tls)?.run().await?;
        found(&printed, 1, "error", &words)?;
        ensure!(printed.findings("error")?.len() == 1, "more than the cause: {}", printed.text);
    }

    Ok(())
}

async fn check_finds_invalid_certificates_of_the_controller(suite: &Suite) -> Result<()> {
    // No pods of other cases are in this namespace.
    let namespace = namespace(suite, "certified").await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(vec!["metrics".to_owned()])?.self_signed(&key)?.pem();
    let write = |name: &str, text: &str| suite.file(name, text).map(|file| file.display().to_string());
    let (certificate, key) = (write("metrics.crt", &certificate)?, write("metrics.key", &key.serialize_pem())?);
    let another = write("another.key", &KeyPair::generate()?.serialize_pem())?;

    let with = async |tls: String| -> Result<Printed> {
        let checked = Checked::new(suite, &namespace, &token)?;
        checked.add_section(&format!("prometheus: {{tls: {{{tls}}}}}\n"))?;
        checked.run().await
    };
    let sound = with(format!("certFile: {certificate}, certKey: {key}")).await?;
    ensure!(sound.code == Some(0) && sound.findings("error")?.is_empty(), "{}", sound.text);

    let mismatched = with(format!("certFile: {certificate}, certKey: {another}")).await?;
    found(&mismatched, 2, "error", &["prometheus.tls.certKey", "not the key"])?;
    ensure!(!mismatched.findings("ok")?.join("\n").contains("can be used"), "{}", mismatched.text);

    let gone = with(format!("certFile: {certificate}, certKey: {key}, caCert: /nowhere/ca.pem")).await?;
    found(&gone, 2, "error", &["prometheus.tls.caCert", "/nowhere/ca.pem"])?;

    let unmounted = with("vaultCertBackend: no-such-pki, vaultCertRole: metrics".to_owned()).await?;
    found(&unmounted, 1, "error", &["prometheus.tls.vaultCertBackend", "\"no-such-pki\"", "enable it"])
}
