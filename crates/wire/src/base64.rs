//! Base64 as Go reads and writes it: the standard alphabet, with padding. Not constant-time.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, PAD};

/// Go ignores the unused bits of the last digit.
const GO: GeneralPurpose = GeneralPurpose::new(&STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// Encodes `bytes`.
#[must_use]
pub fn encode(bytes: &[u8]) -> String {
    GO.encode(bytes)
}

/// Appends without a temporary copy, because a CA bundle may have almost 1 MiB.
pub(crate) fn encode_into(bytes: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    out.resize(start + encoded_len(bytes.len()), 0);
    GO.encode_slice(bytes, &mut out[start..]).expect("the slice has the encoded length");
}

pub(crate) const fn encoded_len(len: usize) -> usize {
    len.div_ceil(3) * 4
}

/// Decodes as Go does: skips line breaks, requires padding, and rejects anything after it.
pub(crate) fn decode(text: &str) -> Option<Vec<u8>> {
    let digits: Vec<u8> = text.bytes().filter(|b| !matches!(b, b'\r' | b'\n')).collect();
    GO.decode(digits).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn rfc_4648_vectors() {
        for (plain, coded) in [
            ("", ""),
            ("f", "Zg=="),
            ("fo", "Zm8="),
            ("foo", "Zm9v"),
            ("foob", "Zm9vYg=="),
            ("fooba", "Zm9vYmE="),
            ("foobar", "Zm9vYmFy"),
        ] {
            assert_eq!(encode(plain.as_bytes()), coded);
            assert_eq!(decode(coded).unwrap(), plain.as_bytes());
        }

        assert_eq!(decode("Zm9v\r\nYg==\n").unwrap(), b"foob");
        assert_eq!(decode("Zh==").unwrap(), b"f");
    }

    #[test]
    fn invalid_base64_is_rejected() {
        for bad in ["Z", "Zg", "Zg=", "Z===", "====", "Zg==Zg==", "Zg=x", "Zm9-", "Zm 9", "=m9v"] {
            assert_eq!(decode(bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn decode_undoes_encode(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            prop_assert_eq!(decode(&encode(&bytes)).unwrap(), bytes);
        }
    }
}
