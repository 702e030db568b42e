//! Reads PEM text. Errors never quote the content: a file that was configured by mistake may hold a key.

use ::pem::{EncodeConfig, LineEnding, Pem, encode_config};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
pub use wire::verifier::certificates;

/// The certificate blocks of a bundle, unchanged. Blocks with anything but base64 are left out: other programs may find
/// certificates in them that this one ignores.
pub fn certificate_blocks(bundle: &str) -> impl Iterator<Item = &str> {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";

    bundle.split_inclusive(END).filter_map(|part| {
        let block = &part[part.rfind(BEGIN)?..];
        let base64 = block[BEGIN.len()..].strip_suffix(END)?.trim_ascii_end().trim_end_matches('=');
        base64.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/ \t\r\n".contains(&byte)).then_some(block)
    })
}

/// Vault ends a PEM without a line break, so one is added in between.
pub fn append(bundle: &mut String, pem: &str) {
    if !bundle.is_empty() && !bundle.ends_with('\n') {
        bundle.push('\n');
    }
    bundle.push_str(pem);
}

/// `encode_many_config` would put an empty line between two certificates.
pub(crate) fn encode(certificates: &[CertificateDer<'_>]) -> String {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);

    certificates.iter().map(|der| encode_config(&Pem::new("CERTIFICATE", der.to_vec()), config)).collect()
}

pub fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, &'static str> {
    if is_encrypted(pem) {
        return Err("the key is encrypted: store it unencrypted, readable only by this user");
    }
    PrivateKeyDer::from_pem_slice(pem).map_err(|_| "it contains no PEM private key")
}

/// Matches "ENCRYPTED PRIVATE KEY" and the older "Proc-Type: 4,ENCRYPTED".
fn is_encrypted(pem: &[u8]) -> bool {
    let mark = b"ENCRYPTED";
    pem.windows(mark.len()).any(|window| window == mark)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_have_64_characters_and_none_is_empty() {
        let block = format!("-----BEGIN CERTIFICATE-----\n{}\nAA==\n-----END CERTIFICATE-----\n", "A".repeat(64));

        assert_eq!(encode(&[vec![0; 49].into(), vec![0; 49].into()]), block.repeat(2));
    }

    #[test]
    fn a_bundle_of_several_stays_pem() {
        let mut bundle = String::new();
        append(&mut bundle, "A");
        append(&mut bundle, "B\n");
        append(&mut bundle, "C");
        assert_eq!(bundle, "A\nB\nC");
    }

    #[test]
    fn blocks_are_found_among_other_text() {
        let block = |text: &str| format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----");
        let bundle = format!("subject=one\n{}\n\nsubject=two\n{}\nthe end\n", block("1"), block("2"));
        assert_eq!(certificate_blocks(&bundle).collect::<Vec<_>>(), [block("1"), block("2")]);
    }

    #[test]
    fn a_block_of_another_kind_does_not_hide_in_one() {
        let hidden = "-----BEGIN X509 CERTIFICATE-----\n1\n-----END X509 CERTIFICATE-----";
        let bundle = format!("-----BEGIN CERTIFICATE-----\n{hidden}\n2\n-----END CERTIFICATE-----");
        assert_eq!(certificate_blocks(&bundle).count(), 0);
    }
}
