use std::ops::Range;

use p12_keystore::Pkcs12Archive;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use super::*;

/// The start of the year 2030.
const NOW: Timestamp = Timestamp::constant(1_893_456_000, 0);

struct Party {
    params: CertificateParams,
    key: KeyPair,
}

impl Party {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.use_authority_key_identifier_extension = true;
        Self { params, key: KeyPair::generate().unwrap() }
    }

    fn signed_by(&self, issuer: &Self) -> String {
        self.params.signed_by(&self.key, &Issuer::from_params(&issuer.params, &issuer.key)).unwrap().pem()
    }

    fn signed_for(&self, issuer: &Self, years: Range<i32>) -> String {
        let mut params = self.params.clone();
        params.not_before = rcgen::date_time_ymd(years.start, 1, 1);
        params.not_after = rcgen::date_time_ymd(years.end, 1, 1);

        params.signed_by(&self.key, &Issuer::from_params(&issuer.params, &issuer.key)).unwrap().pem()
    }
}

fn root() -> String {
    let root = Party::new("root");
    root.signed_by(&root)
}

fn values(secret: &Value) -> Values {
    Values::parse(&secret.to_string()).unwrap()
}

fn der(pem: &[&str]) -> Option<Vec<u8>> {
    Some(Certificate::parse_all(pem.concat().as_bytes()).unwrap().iter().flat_map(|one| one.der.to_vec()).collect())
}

fn texts(identity: &Identity) -> Vec<String> {
    identity.tls_files().iter().map(|(_, content)| String::from_utf8(content.to_vec()).unwrap()).collect()
}

#[test]
fn cross_signed_ca_gives_both_paths_to_pem_and_one_to_java() {
    let [old, new, ca, web] = ["root", "root", "intermediate", "web"].map(Party::new);
    let [leaf, by_old, by_new, old_root, new_root] =
        [(&web, &ca), (&ca, &old), (&ca, &new), (&old, &old), (&new, &new)].map(|(one, issuer)| one.signed_by(issuer));

    let key = web.key.serialize_pem();
    let chain = [&by_old, &by_new, &new_root, &old_root];
    let values =
        values(&json!({"certificate": leaf, "private_key": key.trim(), "ca_chain": chain, "issuing_ca": by_old}));
    let identity = Identity::of(&values, NOW).unwrap();
    assert_eq!(texts(&identity), [format!("{leaf}{by_old}{by_new}"), key, format!("{new_root}{old_root}")]);

    let store = pkcs12::keystore(&identity).unwrap();
    assert_eq!(pkcs12::certificates_in(&store), der(&[&leaf, &by_old, &old_root]));
}

/// Checks which issuers the keystore takes from Vault's `chain`, for a certificate of `ca` that lasts until 2032.
#[track_caller]
fn assert_path(ca: &Party, chain: &[&str], expected: &[&str]) {
    let web = Party::new("web");
    let leaf = web.signed_for(ca, 2029..2032);
    let values = values(&json!({"certificate": leaf, "private_key": web.key.serialize_pem(), "ca_chain": chain}));

    let store = pkcs12::keystore(&Identity::of(&values, NOW).unwrap()).unwrap();
    assert!(pkcs12::certificates_in(&store) == der(&[&[leaf.as_str()], expected].concat()), "it has another path");
}

#[test]
fn keystore_takes_the_renewed_intermediate() {
    let [root, ca] = ["root", "intermediate"].map(Party::new);
    let top = root.signed_by(&root);
    let renewed = ca.signed_for(&root, 2029..2040);

    // It has expired, is not valid yet, or expires before the certificate.
    for years in [2020..2025, 2035..2050, 2020..2031] {
        let other = ca.signed_for(&root, years);
        assert_path(&ca, &[&other, &renewed, &top], &[&renewed, &top]);
        assert_path(&ca, &[&other, &renewed], &[&renewed]);
    }
}

#[test]
fn keystore_keeps_a_first_path_that_is_valid() {
    let [old, new, ca] = ["old", "new", "intermediate"].map(Party::new);
    let [old_root, new_root] = [old.signed_by(&old), new.signed_by(&new)];

    let [first, longer] = [2020..2033, 2029..2040].map(|years| ca.signed_for(&old, years));
    assert_path(&ca, &[&first, &longer, &old_root], &[&first, &old_root]);

    // A peer may not trust the new root yet.
    let [by_old, by_new] = [ca.signed_for(&old, 2020..2031), ca.signed_by(&new)];
    assert_path(&ca, &[&by_old, &by_new, &old_root, &new_root], &[&by_old, &old_root]);
}

#[test]
fn keystore_leaves_a_path_that_has_expired_higher_up() {
    let [old, new, ca] = ["old", "new", "intermediate"].map(Party::new);
    let [by_old, by_new, new_root] = [ca.signed_by(&old), ca.signed_by(&new), new.signed_by(&new)];
    let old_root = old.signed_for(&old, 2020..2025);
    assert_path(&ca, &[&by_old, &old_root, &by_new, &new_root], &[&by_new, &new_root]);

    // Without a valid path, the pod still gets a keystore.
    let expired = ca.signed_for(&old, 2020..2025);
    assert_path(&ca, &[&expired, &by_old, &old_root], &[&by_old, &old_root]);
    assert_path(&ca, &[&expired, &old_root], &[&expired, &old_root]);
}

#[test]
fn chain_without_a_root_keeps_its_intermediate() {
    let [root, ca, web] = ["root", "intermediate", "web"].map(Party::new);
    let leaf = web.signed_by(&ca);
    let issuer = ca.signed_by(&root);
    let key = web.key.serialize_pem();
    let bundle = values(&json!({"certificate": format!("{key}{leaf}{issuer}"), "private_key": key}));
    let identity = Identity::of(&bundle, NOW).unwrap();
    assert_eq!(pkcs12::certificates_in(&pkcs12::keystore(&identity).unwrap()), der(&[&leaf, &issuer]));
    assert_eq!(texts(&identity), [format!("{leaf}{issuer}"), key.clone(), issuer]);

    let alone = values(&json!({"certificate": leaf, "private_key": key, "ca_chain": null}));
    assert_eq!(texts(&Identity::of(&alone, NOW).unwrap()), [leaf, key]);
}

#[test]
fn secret_must_be_a_certificate_with_its_key() {
    let key = KeyPair::generate().unwrap().serialize_pem();
    for (secret, error) in [
        (json!({"password": "a"}), CertificateError::MissingKey(CERTIFICATE)),
        (json!({"certificate": root()}), CertificateError::MissingKey(PRIVATE_KEY)),
        (json!({"certificate": "MIIB", "private_key": key}), CertificateError::NoCertificate),
        (json!({"certificate": root(), "private_key": "a"}), CertificateError::InvalidKey),
        (json!({"certificate": root(), "private_key": key}), CertificateError::OtherKey),
    ] {
        assert_eq!(Identity::of(&values(&secret), NOW).err(), Some(error));
    }
}

/// OpenSSL has written these with `-conv_form compressed` and with `-param_enc explicit`.
#[test]
fn key_in_a_rare_encoding_belongs_to_its_certificate() {
    let secrets: [Value; 2] = serde_json::from_str(include_str!("rare-encodings.json")).unwrap();

    for mut secret in secrets {
        assert_eq!(Identity::of(&values(&secret), NOW).err(), None);

        secret["private_key"] = KeyPair::generate().unwrap().serialize_pem().into();
        assert_eq!(Identity::of(&values(&secret), NOW).err(), Some(CertificateError::OtherKey));
    }
}

#[test]
fn truststore_has_each_root_once_however_it_is_saved() {
    let [old, new] = [root(), root()];
    let key = KeyPair::generate().unwrap().serialize_pem();
    let expected = pkcs12::certificates_in(&pkcs12::truststore(format!("{old}{new}").as_bytes()).unwrap());
    for text in [
        format!("{new}{old}{new}{key}"),
        format!("{}{}", old.trim(), new.trim()),
        format!("\u{feff}{old}\n# The next one\n{new}").replace('\n', " \r\n  "),
        json!([old, new]).to_string(),
    ] {
        let store = pkcs12::truststore(text.as_bytes()).unwrap();
        let archive = Pkcs12Archive::from_pkcs12(&store, pkcs12::PASSWORD).unwrap();
        assert_eq!((archive.certs.iter().filter(|bag| bag.trusted).count(), archive.keys.len()), (2, 0), "{text}");
        assert_eq!(pkcs12::certificates_in(&store), expected);
    }
}

#[test]
fn truststore_never_lacks_a_root_silently() {
    let good = root();
    for damaged in [&good[..200], &good[1..], &good.replacen("MII", "AAA", 1), &good.replace('\n', " ")] {
        for text in [format!("{good}{damaged}"), format!("{damaged}\n{good}")] {
            assert_eq!(pkcs12::truststore(text.as_bytes()).err(), Some(CertificateError::Damaged), "{text}");
        }
    }

    assert_eq!(pkcs12::truststore(b"").err(), Some(CertificateError::NoCertificate));
    assert_eq!(pkcs12::truststore(good.repeat(CERTIFICATES_MAX + 1).as_bytes()).err(), Some(CertificateError::TooMany));
}

#[test]
fn bundle_has_expired_only_with_its_last_ca() {
    let root = Party::new("root");
    let mut web = Party::new("web");
    web.params.is_ca = IsCa::NoCa;

    let [old_root, new_root] = [2020..2025, 2020..2040].map(|years| root.signed_for(&root, years));
    let [old_leaf, new_leaf] = [2020..2025, 2020..2040].map(|years| web.signed_for(&root, years));

    for (first, second, expected) in [
        (&old_leaf, &new_root, true),
        (&new_leaf, &old_root, false),
        (&old_root, &new_root, false),
        (&old_root, &old_root, true),
    ] {
        assert_eq!(expiry_seconds(&format!("{first}{second}")).unwrap() < NOW.as_second(), expected);
    }
}

#[test]
fn very_long_list_is_refused_before_it_is_parsed() {
    let list = json!(vec![""; 200_000]).to_string();

    assert_eq!(pkcs12::truststore(list.as_bytes()).err(), Some(CertificateError::TooMany));
}
