use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, date_time_ymd};

use super::*;

/// 2026-11-23
const NOW: Duration = Duration::from_secs(1_795_392_000);

struct Made {
    pem: String,
    der: CertificateDer<'static>,
}

fn params(name: &str, is_ca: bool, until: i32) -> CertificateParams {
    let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    if is_ca {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    (params.not_before, params.not_after) = (date_time_ymd(2000, 1, 1), date_time_ymd(until, 1, 1));
    params
}

fn self_signed(name: &str, is_ca: bool, until: i32) -> Made {
    let made = params(name, is_ca, until).self_signed(&KeyPair::generate().unwrap()).unwrap();
    Made { pem: made.pem(), der: made.der().clone() }
}

/// A CA, and a certificate for `name` that it has issued.
fn issued(name: &str) -> (Made, Made) {
    let (ca_params, ca_key) = (params("ca", true, 2030), KeyPair::generate().unwrap());
    let ca = ca_params.self_signed(&ca_key).unwrap();
    let leaf = params(name, false, 2030).signed_by(&KeyPair::generate().unwrap(), &Issuer::new(ca_params, ca_key));
    let leaf = leaf.unwrap();
    (Made { pem: ca.pem(), der: ca.der().clone() }, Made { pem: leaf.pem(), der: leaf.der().clone() })
}

fn verify(roots: &str, shown: &Made, name: &str) -> Result<(), Error> {
    let provider = Arc::new(provider());
    let verifier = Verifier::with_roots(certificates(roots.as_bytes()).unwrap(), provider).unwrap();
    let name = ServerName::try_from(name.to_owned()).unwrap();
    verifier.verify_server_cert(&shown.der, &[], &name, &[], UnixTime::since_unix_epoch(NOW)).map(drop)
}

#[test]
fn wildcard_covers_one_label_as_in_go() {
    for (pattern, name, covered) in [
        ("*.vault", "vault.vault", true),
        ("*.vault", "VAULT-0.vault.", true),
        ("*.VAULT", "vault.vault", true),
        ("*.vault.svc", "vault.vault.svc", true),
        ("*.vault", "vault", false),
        ("*.vault", "a.b.vault", false),
        ("*.vault", "vault.other", false),
        ("*.other", "vault.vault", false),
        ("vault", "vault.vault", false),
        ("*", "vault", false),
    ] {
        let (ca, leaf) = issued(pattern);
        assert_eq!(verify(&ca.pem, &leaf, name).is_ok(), covered, "{pattern} {name}");
    }

    let (_, leaf) = issued("*.vault");
    assert!(verify(&issued("vault").0.pem, &leaf, "vault.vault").is_err(), "of another CA");

    let own = self_signed("*.vault", true, 2030);
    assert!(verify(&own.pem, &own, "vault.vault").is_ok(), "its own CA");
}

#[test]
fn server_certificate_in_the_bundle_is_trusted() {
    for is_ca in [true, false] {
        let (own, other) = (self_signed("vault", is_ca, 2030), self_signed("vault", is_ca, 2030));
        assert!(verify(&own.pem, &own, "vault").is_ok());
        assert!(verify(&format!("{}{}", other.pem, own.pem), &own, "vault").is_ok());
        assert!(verify(&own.pem, &own, "other").is_err(), "another name");
        assert!(verify(&other.pem, &own, "vault").is_err(), "another key");

        let old = self_signed("vault", is_ca, 2020);
        assert!(verify(&old.pem, &old, "vault").is_err(), "expired");
    }

    // The issuer does not have to be in the bundle.
    let (_, leaf) = issued("vault");
    assert!(verify(&leaf.pem, &leaf, "vault").is_ok());
    assert!(verify(&leaf.pem, &leaf, "other").is_err());
}

#[test]
fn certificate_in_the_bundle_must_be_for_servers() {
    use ExtendedKeyUsagePurpose::{Any, ClientAuth, CodeSigning, ServerAuth};

    for (is_ca, usages, is_accepted) in [
        (true, vec![ClientAuth, ServerAuth], true),
        (true, vec![Any], true),
        (true, vec![ClientAuth], false),
        (true, vec![ClientAuth, CodeSigning], false),
        (false, vec![ClientAuth], false),
    ] {
        for (pattern, name) in [("vault", "vault"), ("*.vault", "vault.vault")] {
            let mut params = params(pattern, is_ca, 2030);
            params.extended_key_usages.clone_from(&usages);
            let made = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
            let own = Made { pem: made.pem(), der: made.der().clone() };
            assert_eq!(verify(&own.pem, &own, name).is_ok(), is_accepted, "{is_ca} {usages:?} {pattern}");
        }
    }
}

#[test]
fn truncated_certificate_allows_nothing() {
    let der = self_signed("vault", true, 2030).der;
    assert!(extensions::allows_servers(&der) && extensions::has_dns_name(&der, "vault"));
    for length in 0..der.len() {
        assert!(!extensions::allows_servers(&der[..length]) && !extensions::has_dns_name(&der[..length], "vault"));
    }
}

#[test]
fn unusable_certificates_are_ignored() {
    let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    let (ca, leaf) = issued("vault");
    assert!(verify(&format!("{broken}{}", ca.pem), &leaf, "vault").is_ok());
    let alone = Verifier::with_roots(certificates(broken.as_bytes()).unwrap(), Arc::new(provider()));
    assert!(alone.is_err());
}

#[test]
fn another_name_may_be_expected() {
    let (ca, leaf) = issued("vault.internal");
    let verify = |expected: Option<&str>| {
        let provider = Arc::new(provider());
        let verifier = Verifier::with_roots(certificates(ca.pem.as_bytes()).unwrap(), provider).unwrap();
        let expected = expected.map(|name| ServerName::try_from(name.to_owned()).unwrap());
        let address = ServerName::try_from("10.0.0.1").unwrap();
        let now = UnixTime::since_unix_epoch(NOW);
        verifier.expecting(expected).verify_server_cert(&leaf.der, &[], &address, &[], now).is_ok()
    };
    assert!(verify(Some("vault.internal")) && !verify(Some("vault")) && !verify(None));
}

#[test]
fn public_roots_reject_a_private_ca() {
    let verifier = Verifier::with_public_roots(Arc::new(provider())).unwrap();
    let (own, name) = (self_signed("vault", true, 2030), ServerName::try_from("vault").unwrap());
    let now = UnixTime::since_unix_epoch(NOW);
    assert!(verifier.verify_server_cert(&own.der, &[], &name, &[], now).is_err());
}

/// The certificate signs itself. With another signature it is not in the bundle, and only has it as its issuer.
#[test]
fn short_rsa_key_of_a_ca_is_named() {
    let short = certificates(include_bytes!("rsa-2047.crt")).unwrap();
    let mut issued = short[0].to_vec();
    *issued.last_mut().unwrap() ^= 1;

    let verifier = Verifier::with_roots(short, Arc::new(provider())).unwrap();
    let in_2040 = UnixTime::since_unix_epoch(Duration::from_secs(2_210_000_000));
    let verdict = verifier.verify_server_cert(&issued.into(), &[], &"vault".try_into().unwrap(), &[], in_2040);

    let error = verdict.unwrap_err().to_string();
    assert!(error.contains(r#""CN=vault" has an RSA key of 2047 bits"#), "{error}");
}

fn provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::aws_lc_rs::default_provider()
}

#[test]
fn joined_files_keep_each_certificate() {
    let [old, new] = ["old", "new"].map(|name| self_signed(name, true, 2040));

    for between in ["", " ", "\n", "\r\n", "\u{feff}", "\n\u{feff}", "\n# the new one\n"] {
        let joined = format!("\u{feff}{}{between}{}", old.pem.trim_end(), new.pem.trim_end());
        assert_eq!(certificates(joined.as_bytes()), Ok(vec![old.der.clone(), new.der.clone()]), "{between:?}");
    }
}
