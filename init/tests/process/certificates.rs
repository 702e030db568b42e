//! Certificates as PEM files and stores, and their revocation. `make test-certificates` has real Vault, Java and nginx.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, DnType, Issuer, KeyPair};
use serde_json::json;

use crate::support::fake_vault::{Answer, FakeVault, denied, errors};
use crate::support::harness::{Init, sandboxed_test};
use crate::support::rig::{ACCEPTED, OFTEN, Rig, answer};
use crate::support::secrets::{SecretVolumes, engines};

const ISSUE: &str = "pki/issue/app";
const STATUS: &str = "pki/cert/0a:00";
const FILES: (&str, &str) =
    ("SECRET_FILES", "tls/=pki/issue/app format=tls mode=0400\na.p12=pki/issue/app format=pkcs12");
const REVOKED: usize = 1;
const LEASED_AND_REVOKED: usize = 2;

/// Each certificate has its key.
static PAIRS: LazyLock<[(String, String); 2]> = LazyLock::new(|| {
    let pairs = [(); 2].map(|()| rcgen::generate_simple_self_signed(["web".to_owned()]).unwrap());
    pairs.map(|pair| (pair.cert.pem(), pair.signing_key.serialize_pem()))
});

fn pki(path: &str, n: usize, state: usize) -> Answer {
    let ok = |body: serde_json::Value| Answer::Json(200, body.to_string());
    match (path, n) {
        (ISSUE, _) => {
            let (certificate, key) = &PAIRS[n];
            let data = json!({"certificate": certificate, "private_key": key, "serial_number": format!("0a:0{n}"), "expiration": u32::MAX});
            let lease = (state == LEASED_AND_REVOKED).then(|| format!("{ISSUE}/{n}"));
            ok(json!({"data": data, "lease_id": lease, "lease_duration": 3600}))
        }
        (STATUS, _) if state > 0 => ok(json!({"data": {"revocation_time": 1}})),
        (STATUS, 0) => errors(500, "internal error"),
        (STATUS, 1) => denied(),
        (STATUS, 2) => Answer::Json(404, r#"{"errors":[]}"#.into()),
        _ if path.starts_with("pki/cert/") => ok(json!({"data": {"revocation_time": 0}})),
        ("sys/leases/lookup", _) => ok(json!({"data": {"ttl": 3600}})),
        ("kv/data/trust", _) => {
            let roots = PAIRS.get(state).map_or("CANARY", |(certificate, _)| certificate);
            ok(json!({"data": {"data": {"roots": format!("# Read {n}\n{roots}")}}}))
        }
        _ => answer(path, n, state),
    }
}

sandboxed_test!(only_a_revocation_replaces_a_certificate, async {
    let rig = Rig::with(pki).await;
    let mut keep = rig.start(&[FILES, OFTEN]).await;
    rig.vault.wait_until(|| rig.reads(STATUS) > 3).await;
    assert_eq!((rig.reads(ISSUE), &rig.volumes.file("tls/tls.crt")), (1, &PAIRS[0].0));
    assert_eq!(rig.vault.tokens_at(&format!("/v1/{STATUS}")).concat(), "");
    rig.set(REVOKED);
    keep.wait_for_log("Updated the files of pki/issue/app").await;
    rig.vault.wait_for_request("pki/cert/0a:01").await;
    assert_eq!((rig.volumes.file("tls/tls.crt"), rig.volumes.file("tls/tls.key")), PAIRS[1]);
    let mode = |name| rig.volumes.path(name).metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(["tls/tls.key", "tls/tls.crt", "tls/ca.crt"].map(mode), [0o400, 0o444, 0o444]);
    let end = keep.stop().await;
    assert_eq!(end.log.matches("Cannot check whether").count(), 2);
    let mut is_failing: Vec<_> = end.out.lines().map(|summary| summary.contains("cannot ask Vault whether")).collect();
    is_failing.dedup();
    assert_eq!(is_failing, [false, true, false], "{}", end.out);
});

sandboxed_test!(refresh_finds_a_revoked_certificate_with_a_lease, async {
    let rig = Rig::with(pki).await;
    rig.set(LEASED_AND_REVOKED);
    std::fs::write(Path::new(&rig.pod.token_path).with_file_name("refresh"), "1").unwrap();
    let mut keep = rig.start(&[("SECRET_FILES", "a=pki/issue/app#certificate")]).await;
    keep.wait_for_log("Updated the files of pki/issue/app").await;
    assert_eq!(rig.volumes.file("a"), PAIRS[1].0);
});

sandboxed_test!(truststore_changes_only_with_its_certificates, async {
    let rig = Rig::with(pki).await;
    let mut keep = rig.start(&[("SECRET_FILES", "a.p12=kv/trust#roots encode=pkcs12"), OFTEN]).await;
    let store = || std::fs::read(rig.volumes.path("a.p12")).unwrap();
    let first = store();
    rig.vault.wait_until(|| rig.reads("kv/data/trust") > 2).await;
    rig.set(PAIRS.len());
    keep.wait_for_log("has no certificate in PEM").await;
    assert_eq!(store(), first);
    rig.set(1);
    keep.wait_for_log("Updated the files of kv/trust").await;
    assert_ne!(store(), first);
});

sandboxed_test!(key_of_another_certificate_stops_the_pod, async {
    let lines = "a=pki/issue/app#full_chain\nb=pki/issue/app?private_key_format=pkcs8#private_key";
    let end = Init::start(&[("SECRET_FILES", lines)]).end().await;

    assert!(end.message.contains("pki/issue/app differ in private_key_format"), "{}", end.message);
    assert_eq!(end.code, Some(2));
});

sandboxed_test!(wrong_reference_to_a_certificate_names_the_right_one, async {
    let pem = || Answer::Json(200, PAIRS[0].0.clone());
    let vault = FakeVault::start(move |path, _| if path == "pki/ca/pem" { pem() } else { engines(path) }).await;
    for (line, words) in [
        ("a=pki/ca/pem#certificate", "pki/cert/ca_chain#certificate"),
        ("a=other/cert/ca#certificate", "other/cert/ca_chain#certificate"),
        ("a=other/issue/web#certificate", "`vault secrets list` has the mount other/"),
        ("a/=kv/a format=tls", "the secret is not a certificate"),
    ] {
        let volumes = SecretVolumes::new();
        volumes.assert_failed(&volumes.deliver(&vault, line).await, 10, words);
    }
});

/// Describes a certificate that is valid until the start of this year.
fn until(year: i32, name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_after = rcgen::date_time_ymd(year, 1, 1);
    params
}

sandboxed_test!(keystore_and_ca_file_skip_an_expired_issuer, async {
    let [root_key, ca_key, key] = [(); 3].map(|()| KeyPair::generate().unwrap());
    let root = Issuer::new(until(4000, "root"), root_key);
    let [expired, renewed] = [2020, 4000].map(|year| until(year, "ca").signed_by(&ca_key, &root).unwrap());
    let leaf = until(3000, "web").signed_by(&key, &Issuer::new(until(4000, "ca"), ca_key)).unwrap();

    let chain = [expired.pem(), renewed.pem()];
    let body = json!({"data": {"certificate": leaf.pem(), "private_key": key.serialize_pem(), "ca_chain": chain}});
    let secret = move || Answer::Json(200, body.to_string());
    let vault = FakeVault::start(move |path, _| if path == "old/a" { secret() } else { engines(path) }).await;

    let volumes = SecretVolumes::new();
    volumes.deliver(&vault, "tls/=old/a format=tls\na.p12=old/a format=pkcs12").await;

    let store = std::fs::read(volumes.path("a.p12")).unwrap();
    let store = p12_keystore::Pkcs12Archive::from_pkcs12(&store, "changeit").unwrap();
    assert!(store.certs[1].cert.as_der() == &renewed.der()[..], "the keystore has the expired issuer");
    assert_eq!(volumes.file("tls/ca.crt"), renewed.pem());
});

sandboxed_test!(block_in_a_format_of_openssl_is_named, async {
    for label in ["TRUSTED CERTIFICATE", "X509 CERTIFICATE"] {
        let roots = PAIRS[0].0.clone() + &PAIRS[1].0.replace("CERTIFICATE", label);
        let secret = move || Answer::Json(200, json!({"data": {"roots": roots}}).to_string());
        let vault = FakeVault::start(move |path, _| if path == "old/a" { secret() } else { engines(path) }).await;

        let volumes = SecretVolumes::new();
        let end = volumes.deliver(&vault, "a.p12=old/a#roots encode=pkcs12").await;
        volumes.assert_failed(&end, 10, &format!("the value has a block BEGIN {label}"));
    }
});

/// The KV secret `old/a` has a certificate that is valid until the start of this year.
fn stored(path: &str, n: usize, year: usize) -> Answer {
    if path != "old/a" {
        return answer(path, n, year);
    }

    let key = KeyPair::generate().unwrap();
    let certificate = until(year.try_into().unwrap(), "web").self_signed(&key).unwrap();
    let mut data = json!({"certificate": certificate.pem(), "private_key": key.serialize_pem(), "other": "CANARY"});
    data["encoded"] = json!(STANDARD.encode(certificate.pem()));
    Answer::Json(200, json!({"data": data}).to_string())
}

sandboxed_test!(expired_certificate_from_kv_gets_a_warning, async {
    let rig = Rig::with(stored).await;

    for (year, line, is_warned) in [
        (2020, "a/=old/a format=tls", true),
        (2020, "a=old/a format=pkcs12", true),
        (2020, "a=old/a#certificate", true),
        (2020, "a=old/a#certificate encode=pkcs12", true),
        (2020, "a/=old/a", true),
        (2020, "a=old/a#other", false),
        (4000, "a/=old/a format=tls", false),
    ] {
        rig.set(year);
        let end = rig.pod.init(&SecretVolumes::new().variables(&[("SECRET_FILES", line)])).end().await;

        assert_eq!(end.code, Some(0), "{}", end.log);
        assert_eq!(end.message == "certificate-expired=old/a#certificate", is_warned, "{line}: {}", end.message);
    }

    rig.set(2020);
    let line = ("SECRET_FILES", "a=old/a#encoded decode=base64");
    let end = rig.pod.init(&SecretVolumes::new().variables(&[line])).end().await;
    assert_eq!(end.message, "certificate-expired=old/a#encoded");
});

sandboxed_test!(keep_warns_once_of_an_expired_certificate, async {
    let rig = Rig::with(|path, n, _| stored(path, n, if n == 0 { 4000 } else { 2020 })).await;
    let keep = rig.start(&[("SECRET_FILES", "a/=old/a format=tls"), OFTEN]).await;
    assert_eq!(rig.controller.report(ACCEPTED).await, "certificate-expired");

    rig.vault.wait_until(|| rig.reads("old/a") > 3).await;
    assert_eq!(keep.stop().await.log.matches("old/a#certificate has expired").count(), 1);
});

sandboxed_test!(expiry_of_a_stored_certificate_is_published_beside_the_summary, async {
    let rig = Rig::with(|path, n, _| stored(path, n, if n == 0 { 2020 } else { 2040 })).await;
    let env = [("SECRET_FILES", "a/=old/a format=tls"), OFTEN];
    let start_of = |year: &str| format!("{year}-01-01T00:00:00Z").parse::<jiff::Timestamp>().unwrap().as_second();

    let end = rig.pod.init(&rig.volumes.variables(&env)).end().await;
    assert_eq!(end.certificate_expiry, Some(start_of("2020")));
    assert!(!end.summary.unwrap().line().contains("certificate"));

    let mut keep = rig.keep(end.directory, &env);
    keep.wait_for_summary(|summary| summary.sources[0].origin.certificate_expires_seconds == Some(start_of("2040")))
        .await;
});
