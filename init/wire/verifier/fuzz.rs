//! The fuzz target for the extensions of a certificate.

use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, KeyPair};

use super::extensions::{allows_servers, dns_names};

/// With Ed25519 and a fixed key, the certificate is the same in each run.
fn certificate(usages: &[ExtendedKeyUsagePurpose]) -> Vec<u8> {
    let pkcs8 = [b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20".as_slice(), &[7; 32]].concat();
    let mut params = CertificateParams::new(["vault.svc", "*.vault", "10.0.0.1"].map(String::from)).unwrap();
    params.extended_key_usages = usages.to_vec();
    params.self_signed(&KeyPair::try_from(pkcs8).unwrap()).unwrap().der().to_vec()
}

/// Our reader finds each name that webpki finds.
#[test]
fn extensions() {
    use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    fuzzing::bytes(&[&[][..], &[ClientAuth], &[ClientAuth, ServerAuth]].map(certificate), |der| {
        let (names, is_for_servers) = (dns_names(der).collect::<Vec<_>>(), allows_servers(der));
        let owned = der.into();
        let parsed = webpki::EndEntityCert::try_from(&owned).ok()?;
        for name in parsed.valid_dns_names() {
            assert!(names.contains(&name.as_bytes()), "{name}");
            let has_usages = der.windows(3).any(|oid| oid == b"\x55\x1d\x25");
            assert!(is_for_servers || has_usages);
        }
        Some(())
    });
}
