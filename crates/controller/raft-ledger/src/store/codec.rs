//! The encoding of records on disk: one byte of format, postcard, and a CRC-32 of both.
//!
//! RocksDB's checksums find damaged files. This one also finds bits that flipped in memory before the write, and damage
//! in the in-memory engine. A damaged record is an error, never an old or empty record.
//!
//! Postcard stores no field names, so a released type must never change. Use an enum, and add new variants at the end.
//! A record has the oldest format that can hold it, so an upgrade rewrites nothing.

use postcard::{DeserializerError, SerializerError, UnexpectedEnd};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::engine::Family;
use super::keys;
use domain::format::Format;

/// All formats end with a CRC-32 of the bytes before it; otherwise a damaged first byte would look like a newer one.
const CHECKSUM_BYTES: usize = 4;

#[derive(Debug, thiserror::Error)]
#[error("a record cannot be encoded")]
pub struct EncodeError(#[source] SerializerError<!, !>);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("{location} is damaged: its checksum is {computed:08x} and should be {stored:08x}")]
    Damaged { location: String, stored: u32, computed: u32 },
    #[error("{location} is damaged: it has {length} bytes")]
    Short { location: String, length: usize },
    #[error(
        "{location} was written by a newer version: its format is {found}, and this version knows {}; run the newer \
         version again, or empty raftDir, and this replica joins as a new member",
        Format::NEWEST
    )]
    Newer { location: String, found: u8 },
    /// The checksum is correct, but the type does not match.
    #[error("{location} cannot be decoded")]
    Content {
        location: String,
        #[source]
        cause: DeserializerError<UnexpectedEnd, !>,
    },
    #[error("{location} cannot be decoded: {extra} bytes follow its value")]
    Extra { location: String, extra: usize },
}

/// Fails only for types that postcard cannot encode, such as a sequence of unknown length.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, EncodeError> {
    encode_as(Format::V1, value)
}

/// Like [`encode`], for a value that older formats do not have.
pub fn encode_as<T: Serialize + ?Sized>(format: Format, value: &T) -> Result<Vec<u8>, EncodeError> {
    let mut bytes = vec![format.0];
    postcard::to_extend(value, &mut bytes).map_err(EncodeError)?;
    let checksum = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    Ok(bytes)
}

/// The format that a record names. [`decode`] checks it.
pub fn format_of(bytes: &[u8]) -> Format {
    bytes.first().copied().map_or(Format::V1, Format)
}

/// Decodes the record `bytes` at `key` of `family`. Errors name the record.
pub fn decode<T: DeserializeOwned>(family: Family, key: &[u8], bytes: &[u8]) -> Result<T, DecodeError> {
    match decode_start(family, key, bytes)? {
        (value, []) => Ok(value),
        (_, rest) => Err(DecodeError::Extra { location: keys::describe(family, key), extra: rest.len() }),
    }
}

/// Decodes the start of a record. Returns the bytes that follow it, too: a newer version may have added fields.
pub fn decode_start<'a, T: DeserializeOwned>(
    family: Family,
    key: &[u8],
    bytes: &'a [u8],
) -> Result<(T, &'a [u8]), DecodeError> {
    let location = || keys::describe(family, key);
    let short = || DecodeError::Short { location: location(), length: bytes.len() };
    let (body, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or_else(short)?;
    let (format, value) = body.split_first().ok_or_else(short)?;

    let (stored, computed) = (u32::from_le_bytes(*checksum), crc32fast::hash(body));
    if stored != computed {
        return Err(DecodeError::Damaged { location: location(), stored, computed });
    }

    // Zero was never written, so it is as unknown as a newer version.
    if !Format(*format).is_known() {
        return Err(DecodeError::Newer { location: location(), found: *format });
    }

    postcard::take_from_bytes(value).map_err(|cause| DecodeError::Content { location: location(), cause })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    type Value = (u64, String, Option<Vec<u8>>);

    fn read(bytes: &[u8]) -> Result<Value, DecodeError> {
        decode(Family::Log, &keys::log(17), bytes)
    }

    proptest! {
        #[test]
        fn encoded_value_can_be_decoded(value: Value) {
            prop_assert_eq!(read(&encode(&value).unwrap()), Ok(value));
        }

        #[test]
        fn flipped_bit_is_detected_and_located(value: Value, at: prop::sample::Index, bit in 0..8_u8) {
            let mut bytes = encode(&value).unwrap();
            let at = at.index(bytes.len());
            bytes[at] ^= 1_u8 << bit;
            let error = read(&bytes).unwrap_err();
            prop_assert!(matches!(error, DecodeError::Damaged { .. }), "{error}");
            prop_assert!(error.to_string().starts_with("log record 17 is damaged"), "{error}");
        }

        #[test]
        fn truncated_record_is_rejected(value: Value, at: prop::sample::Index) {
            let bytes = encode(&value).unwrap();
            prop_assert!(read(&bytes[..at.index(bytes.len())]).is_err());
        }
    }

    fn with_checksum(mut body: Vec<u8>) -> Vec<u8> {
        let checksum = crc32fast::hash(&body);
        body.extend_from_slice(&checksum.to_le_bytes());
        body
    }

    #[test]
    fn newer_format_is_not_reported_as_damage() {
        let error = read(&with_checksum(vec![3, 1, 2, 3])).unwrap_err();
        assert_eq!(
            error.to_string(),
            "log record 17 was written by a newer version: its format is 3, and this version knows 2; run the newer \
             version again, or empty raftDir, and this replica joins as a new member"
        );
    }

    #[test]
    fn record_of_another_type_is_rejected() {
        assert!(matches!(read(&with_checksum(vec![1, 1])), Err(DecodeError::Content { .. })));
        assert!(matches!(read(&with_checksum(vec![1, 1, 0, 0, 9])), Err(DecodeError::Extra { extra: 1, .. })));
        assert!(matches!(read(&[]), Err(DecodeError::Short { length: 0, .. })));
    }
}
