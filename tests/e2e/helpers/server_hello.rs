//! Reads the agreed key exchange from the bytes of a TLS server, without a TLS library.

use rustls::NamedGroup;

const HANDSHAKE_RECORD: u8 = 22;
const SERVER_HELLO: u8 = 2;
const KEY_SHARE: u16 = 51;

/// The headers of the record and the message, the version, and the random number.
const SESSION_ID_AT: usize = 5 + 4 + 2 + 32;

/// The cipher suite, the compression, and the length of the extensions.
const BYTES_AFTER_SESSION_ID: usize = 2 + 1 + 2;

/// Returns `None` unless `bytes` start with a ServerHello of TLS 1.3. A HelloRetryRequest names the group too.
pub(crate) fn agreed_group(bytes: &[u8]) -> Option<NamedGroup> {
    let [HANDSHAKE_RECORD, 3, 3, _, _, SERVER_HELLO, ..] = bytes else { return None };
    let number = |at: usize| Some(u16::from_be_bytes(*bytes.get(at..)?.first_chunk()?));

    let mut at = SESSION_ID_AT + 1 + usize::from(*bytes.get(SESSION_ID_AT)?) + BYTES_AFTER_SESSION_ID;
    while number(at)? != KEY_SHARE {
        at += 4 + usize::from(number(at + 2)?);
    }

    number(at + 4).map(NamedGroup::from)
}
