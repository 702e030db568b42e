//! The files in `keys/` protect nothing. OpenSSL has signed each certificate with its own key.

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::version::{TLS12, TLS13};
use rustls::{InconsistentKeys, RootCertStore};

use super::*;
use crate::{ClientConfigs, Hello, provider};

const RSA_2040: &[u8] = include_bytes!("keys/rsa-2040.crt");
const RSA_2041: &[u8] = include_bytes!("keys/rsa-2041.crt");
const RSA_2047: &[u8] = include_bytes!("keys/rsa-2047.crt");
const RSA_2047_PSS: &[u8] = include_bytes!("keys/rsa-2047-pss.crt");
const RSA_2047_KEY: &[u8] = include_bytes!("keys/rsa-2047-pkcs1.key");

fn certificate(pem: &[u8]) -> CertificateDer<'static> {
    CertificateDer::from_pem_slice(pem).unwrap()
}

fn load(certificate_pem: &[u8], key: &[u8]) -> Result<CertifiedKey, Error> {
    CertifiedKey::from_der(vec![certificate(certificate_pem)], PrivateKeyDer::from_pem_slice(key).unwrap(), &provider())
}

fn trusting(pem: &[u8]) -> Arc<dyn ServerCertVerifier> {
    let mut roots = RootCertStore::empty();
    roots.add(certificate(pem)).unwrap();

    WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(provider())).build().unwrap()
}

fn accepts(root: &[u8], leaf: &CertificateDer<'_>) -> bool {
    let in_2040 = UnixTime::since_unix_epoch(std::time::Duration::from_secs(2_210_000_000));

    trusting(root).verify_server_cert(leaf, &[], &"vault".try_into().unwrap(), &[], in_2040).is_ok()
}

#[test]
fn keys_that_ring_has_accepted_still_sign() {
    for (certificate, key) in [
        (RSA_2047, RSA_2047_KEY),
        (RSA_2047, include_bytes!("keys/rsa-2047-pkcs8.key")),
        (include_bytes!("keys/ed25519.crt"), include_bytes!("keys/ed25519-of-old-ring.key")),
    ] {
        // This verifier checks the signature of the handshake, and needs no clock.
        let client = ClientConfigs::new(&provider(), Arc::new(crate::AnyCertificate::default()), None).unwrap();

        for version in [&TLS12, &TLS13] {
            connect(client.get(Hello::Hybrid), server(provider(), version, load(certificate, key).unwrap())).unwrap();
        }
    }
}

#[test]
fn short_key_verifies_only_its_own_signatures() {
    for pem in [RSA_2041, RSA_2047, RSA_2047_PSS] {
        assert!(accepts(pem, &certificate(pem)));

        let mut damaged = certificate(pem).to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        assert!(!accepts(pem, &damaged.into()));
    }

    assert!(!accepts(RSA_2041, &certificate(RSA_2047)));
}

#[test]
fn short_key_signs_with_each_scheme() {
    let key = load(RSA_2047, RSA_2047_KEY).unwrap().key;
    let leaf = certificate(RSA_2047);
    let leaf = webpki::EndEntityCert::try_from(&leaf).unwrap();

    let mut schemes = 0;
    for (scheme, algorithms) in provider().signature_verification_algorithms.mapping {
        let Some(signer) = key.choose_scheme(&[*scheme]) else { continue };
        leaf.verify_signature(algorithms[0], b"text", &signer.sign(b"text").unwrap()).unwrap();
        schemes += 1;
    }

    assert_eq!(schemes, 6);
}

#[test]
fn both_hellos_refuse_a_certificate_of_another_ca() {
    let client = ClientConfigs::new(&provider(), trusting(RSA_2041), None).unwrap();

    for hello in [Hello::Hybrid, Hello::Classical] {
        let result = connect(client.get(hello), server(provider(), &TLS13, load(RSA_2047, RSA_2047_KEY).unwrap()));
        assert!(matches!(result, Err(Error::InvalidCertificate(_))), "{result:?}");
    }
}

#[test]
fn shorter_key_stays_refused() {
    assert!(!accepts(RSA_2040, &certificate(RSA_2040)));
    assert!(load(RSA_2040, include_bytes!("keys/rsa-2040.key")).is_err());
}

#[test]
fn short_key_must_belong_to_its_certificate() {
    assert_eq!(load(RSA_2041, RSA_2047_KEY).err(), Some(InconsistentKeys::KeyMismatch.into()));
}
