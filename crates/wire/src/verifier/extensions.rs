//! Reads what webpki does not show of a certificate that it has parsed: the extended key usage, and wildcards that it
//! considers invalid. A malformed certificate or extension allows nothing.

use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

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
