//! Reads what webpki does not show of a certificate that it has parsed: the extended key usage, the size of its key, and
//! wildcards that it considers invalid. A malformed certificate or extension allows nothing.

use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use x509_parser::public_key::PublicKey;

pub(super) struct RsaKey {
    pub(super) subject: String,
    pub(super) bits: usize,
}

pub(super) fn rsa_key(der: &[u8]) -> Option<RsaKey> {
    let (_, certificate) = parse_x509_certificate(der).ok()?;
    let PublicKey::RSA(key) = certificate.public_key().parsed().ok()? else { return None };

    // The library's `key_size` counts whole bytes.
    let bits = key.modulus.len() * 8 - key.modulus.first()?.leading_zeros() as usize;
    Some(RsaKey { subject: certificate.subject().to_string(), bits })
}

/// Compares only the names.
pub(super) fn has_issued(ca: &[u8], der: &[u8]) -> bool {
    let Ok((_, ca)) = parse_x509_certificate(ca) else { return false };
    parse_x509_certificate(der).is_ok_and(|(_, certificate)| certificate.issuer() == ca.subject())
}

/// As in Go, a certificate without an extended key usage is for any purpose.
pub(super) fn allows_servers(der: &[u8]) -> bool {
    let Ok((_, certificate)) = parse_x509_certificate(der) else { return false };
    let Ok(usage) = certificate.extended_key_usage() else { return false };
    usage.is_none_or(|usage| usage.value.server_auth || usage.value.any)
}

pub(super) fn has_dns_name(der: &[u8], name: &str) -> bool {
    let Ok((_, certificate)) = parse_x509_certificate(der) else { return false };
    let Ok(Some(extension)) = certificate.subject_alternative_name() else { return false };
    let mut names = extension.value.general_names.iter();
    names.any(|listed| matches!(listed, GeneralName::DNSName(listed) if listed.eq_ignore_ascii_case(name)))
}
