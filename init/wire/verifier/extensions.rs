//! Reads what webpki does not show of a certificate that it has parsed: the extended key usage, and wildcards that it
//! considers invalid. A full X.509 parser would be large for the init container.

const SEQUENCE: u8 = 0x30;
const OCTET_STRING: u8 = 0x04;
const OID: u8 = 0x06;
/// `[3]` of `TBSCertificate`, RFC 5280.
const EXTENSIONS: u8 = 0xa3;
/// `[2]` of `GeneralName`.
const DNS_NAME: u8 = 0x82;

/// 2.5.29.17
const SUBJECT_ALT_NAME: &[u8] = &[0x55, 0x1d, 0x11];
/// 2.5.29.37
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 0x25];
/// 2.5.29.37.0
const ANY_USAGE: &[u8] = &[0x55, 0x1d, 0x25, 0x00];
/// 1.3.6.1.5.5.7.3.1
const SERVER_AUTH: &[u8] = &[0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x01];

/// As in Go, a certificate without an extended key usage is for any purpose.
pub(super) fn allows_servers(certificate: &[u8]) -> bool {
    let Some(extensions) = extensions(certificate) else { return false };
    items(extensions, EXTENDED_KEY_USAGE)
        .is_none_or(|usages| elements(usages, OID).any(|usage| usage == SERVER_AUTH || usage == ANY_USAGE))
}

pub(super) fn dns_names(certificate: &[u8]) -> impl Iterator<Item = &[u8]> {
    let names = extensions(certificate).and_then(|extensions| items(extensions, SUBJECT_ALT_NAME));
    elements(names.unwrap_or_default(), DNS_NAME)
}

fn extensions(certificate: &[u8]) -> Option<&[u8]> {
    descend(certificate, &[SEQUENCE, SEQUENCE, EXTENSIONS, SEQUENCE])
}

/// The items of the extension `id`, if the certificate has it. A malformed one has no items.
fn items<'a>(extensions: &'a [u8], id: &[u8]) -> Option<&'a [u8]> {
    let extension = elements(extensions, SEQUENCE).find(|extension| descend(extension, &[OID]) == Some(id))?;
    Some(descend(extension, &[OCTET_STRING, SEQUENCE]).unwrap_or_default())
}

/// Enters the first element with each of `tags`.
fn descend<'a>(der: &'a [u8], tags: &[u8]) -> Option<&'a [u8]> {
    tags.iter().try_fold(der, |der, tag| elements(der, *tag).next())
}

/// The contents of the elements with `tag`. It stops at a malformed element.
fn elements(mut der: &[u8], tag: u8) -> impl Iterator<Item = &[u8]> {
    let all = std::iter::from_fn(move || {
        // webpki accepts no element that is longer than 64 KiB.
        let (tag, length, rest) = match *der {
            [tag, length @ ..=0x7f, ref rest @ ..] | [tag, 0x81, length, ref rest @ ..] => (tag, length.into(), rest),
            [tag, 0x82, high, low, ref rest @ ..] => (tag, u16::from_be_bytes([high, low]), rest),
            _ => return None,
        };
        let content;
        (content, der) = rest.split_at_checked(length.into())?;
        Some((tag, content))
    });
    all.filter_map(move |(found, content)| (found == tag).then_some(content))
}
