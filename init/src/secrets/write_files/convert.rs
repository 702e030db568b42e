//! Computes what one entry gets from a secret: it selects the keys, and applies the options.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, general_purpose};
use references::encode;
use references::line::is_file_name;
use zeroize::Zeroizing;

use super::format::{self, PIECE_BYTES_MAX, Reader, pieces};
use crate::secrets::certificates::pkcs12;
use crate::secrets::plan::Entry;
use crate::secrets::read_vault::values::Values;
use crate::secrets::tree::{FILES_MAX, TOTAL_BYTES_MAX};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    general_purpose::PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How much of a list of keys an error shows, so that it fits into a log line.
const KEYS_BYTES_MAX: usize = 600;

pub(super) type Content = Zeroizing<Vec<u8>>;

/// Each content has its name in a directory, or an empty name. An optional entry may have none.
pub(super) fn contents<'a>(entry: &Entry, values: &'a Values) -> Result<Vec<(Cow<'a, str>, Content)>, String> {
    let is_absent = match &entry.key {
        Some(key) => !values.keys.contains(key),
        None => values.is_absent || entry.options.format.is_none() && values.keys.names().next().is_none(),
    };
    if entry.options.is_optional && is_absent {
        return Ok(Vec::new());
    }

    if let Some(format) = entry.options.format {
        let files = format::write(format, Reader::of(entry), values).map_err(|why| why.to_string())?;
        return Ok(files.into_iter().map(|(name, content)| (name.into(), content)).collect());
    }

    if let Some(key) = &entry.key {
        let value = values.get(key).ok_or_else(|| missing_key(key, values))?;
        check_encoded_size(entry, "", &value)?;
        return Ok(vec![("".into(), convert(entry, "", value.as_bytes())?)]);
    }
    if values.keys.names().next().is_none() {
        return Err("the secret has no keys, or all are null. Add a key with a value".to_owned());
    }

    if let Some(key) = values.keys.names().find(|key| !is_file_name(key)) {
        return Err(format!(
            "the key {:?} is not a valid file name. Rename it, write each key with NAME=PATH#KEY, or use format=json",
            shorten(&key)
        ));
    }

    let mut files = Vec::new();
    let mut bytes = 0;
    for (key, value) in values.keys.iter() {
        check_encoded_size(entry, &key, &value)?;
        let content = convert(entry, &key, value.as_bytes())?;
        bytes += content.len();
        files.push((key, content));

        // The caller refuses this, so the other keys need no conversion.
        if files.len() > FILES_MAX || bytes > TOTAL_BYTES_MAX {
            break;
        }
    }

    Ok(files)
}

/// Encoding a value at once takes up to 24 MiB, which the sidecar cannot spare for a file that is too large anyway.
fn check_encoded_size(entry: &Entry, key: &str, value: &str) -> Result<(), String> {
    let Some(encoding) = entry.options.encoding.filter(|_| value.len() > PIECE_BYTES_MAX) else { return Ok(()) };
    let decoded = entry.options.is_base64.then(|| decode(key, value.as_bytes())).transpose()?;
    // Only encodings of text make a value that long.
    let Ok(text) = decoded.as_ref().map_or(Ok(value), |bytes| str::from_utf8(bytes)) else { return Ok(()) };

    let encoded = pieces(text).filter_map(|piece| encoding.apply(piece.as_bytes()).ok());
    if encoded.map(|piece| piece.len()).sum::<usize>() > TOTAL_BYTES_MAX {
        return Err(format!("the encoded value has more than {} MiB. Use encode=base64", TOTAL_BYTES_MAX >> 20));
    }

    Ok(())
}

/// Two contents of an entry mean the same to the application if these bytes are equal.
pub(super) fn comparable<'a>(entry: &Entry, content: &'a [u8]) -> Cow<'a, [u8]> {
    let certificates = entry.options.is_pkcs12().then(|| pkcs12::certificates_in(content));
    certificates.flatten().map_or(Cow::Borrowed(content), Cow::Owned)
}

fn missing_key(key: &str, values: &Values) -> String {
    if values.keys.is_null(key) {
        return "the key is null in Vault. Give it a value, or remove the reference".to_owned();
    }

    let remedy = if key.contains('#') {
        "For a version, write PATH?version=3#KEY".to_owned()
    } else if key.match_indices([',', ';', ':', '@', '/']).any(|(end, _)| values.keys.contains(&key[..end])) {
        "If text follows the key, write ${vault:PATH#KEY}".to_owned()
    } else if key.split_once('.').is_some_and(|(first, _)| values.keys.contains(first)) {
        "Check the names after the dot. A dot follows an object, but not a list or a string that contains JSON"
            .to_owned()
    } else {
        format!("Use one of its keys: {}. If the application can do without it, add optional", key_names(values))
    };
    format!("the secret has no such key. {remedy}")
}

/// The names are encoded as in a reference.
fn key_names(values: &Values) -> String {
    // Each name takes at least one byte, so no more are shown.
    let names: Vec<_> = values.keys.names().take(KEYS_BYTES_MAX).map(|key| encode(&key).to_string()).collect();
    if names.is_empty() { "it has none".to_owned() } else { shorten(&names.join(", ")) }
}

fn shorten(text: &str) -> String {
    let end = text.floor_char_boundary(KEYS_BYTES_MAX);
    format!("{}{}", &text[..end], if end < text.len() { " (and more)" } else { "" })
}

fn convert(entry: &Entry, key: &str, value: &[u8]) -> Result<Content, String> {
    let content = if entry.options.is_base64 { decode(key, value)? } else { value.to_vec().into() };
    if entry.options.is_truststore {
        return pkcs12::truststore(&content).map_err(|why| why.to_string());
    }

    match entry.options.encoding {
        Some(encoding) => encoding.apply(&content).map_err(|why| format!("{why}. Use encode=base64 or encode=url")),
        None => Ok(content),
    }
}

/// Skips white space, because `base64` breaks its lines. The decoder's error would quote a byte of the value.
pub(crate) fn decode(key: &str, value: &[u8]) -> Result<Content, String> {
    let digits: Content = value.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect::<Vec<_>>().into();
    BASE64.decode(digits.as_slice()).map(Zeroizing::new).map_err(|_| {
        let of_key = if key.is_empty() { String::new() } else { format!(" of the key {key}") };
        format!("the value{of_key} is not base64. Encode it, or remove decode=base64")
    })
}
