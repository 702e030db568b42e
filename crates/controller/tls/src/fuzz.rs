//! Fuzz targets for PEM blocks and fingerprints.

use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;

use crate::pem;
use crate::x509::Fingerprint;

/// The blocks are sent to pods, so they must never include a key from the same file.
#[test]
fn pem_blocks() {
    let block = |label: &str, base64: &str| format!("-----BEGIN {label}-----\n{base64}\n-----END {label}-----\n");
    let (certificate, key) = (block("CERTIFICATE", "MAMC\r\nAQ=="), block("PRIVATE KEY", "a2V5"));
    fuzzing::text(&[format!("\u{feff}{certificate}"), format!("{certificate}{key}# CA\n{certificate}")], |bundle| {
        for block in pem::certificate_blocks(bundle) {
            assert!(bundle.contains(block) && block.matches("-----").count() == 4);
            assert!(PrivateKeyDer::from_pem_slice(block.as_bytes()).is_err());
        }

        let certificates = pem::certificates(bundle.as_bytes()).ok()?;
        let encoded = pem::encode(&certificates);
        assert_eq!(pem::certificate_blocks(&encoded).count(), certificates.len());
        assert_eq!(pem::certificates(encoded.as_bytes()), Ok(certificates));
        Some(())
    });
}

#[test]
fn fingerprint() {
    let colons = Fingerprint([0xa7; 32]).to_string();
    fuzzing::text(&[format!("sha256 Fingerprint={colons}\n"), format!("SHA256:{}", "0f".repeat(32))], |text| {
        let printed = Fingerprint::parse(text)?.to_string();
        assert!(text.trim_end().replace(':', "").to_ascii_uppercase().ends_with(&printed.replace(':', "")));
        Some(())
    });
}
