//! Finds the values that an application may not get as they were meant. They are delivered, with a warning.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use references::certificate::CERTIFICATE;
use references::encode;
use references::line::Format;

use super::certificates::expiry_seconds;
use super::plan::{Entry, Plan};
use super::read_vault::values::Values;
use super::write_files::decode;

/// Returns `PATH#KEY` for each key of this source that reaches the application as the text `null`.
pub(crate) fn null_references(plan: &Plan, source: usize, values: &Values) -> BTreeSet<String> {
    let mut keys = Vec::new();
    for Entry { key, options, .. } in plan.entries.iter().filter(|entry| entry.source == source) {
        match key {
            Some(key) => keys.extend(values.is_null(key).then_some(key)),
            None if options.format == Some(Format::Json) || options.takes_certificate() => {}
            None => keys.extend(&values.null_keys),
        }
    }

    keys.into_iter().map(|key| format!("{}#{}", plan.sources[source], encode(key))).collect()
}

/// Returns `PATH#KEY` for each key of this source that gives the application an expired certificate.
pub(crate) fn expired_certificates(plan: &Plan, source: usize, values: &Values, now: Timestamp) -> BTreeSet<String> {
    let all = stored_certificates(plan, source, values).into_iter();

    all.filter(|(_, expiry)| *expiry < now.as_second()).map(|(reference, _)| reference).collect()
}

/// Returns `PATH#KEY` and the expiry for each key of this source that gives the application a certificate.
pub(super) fn stored_certificates(plan: &Plan, source: usize, values: &Values) -> BTreeMap<String, i64> {
    // Vault has just issued this one, and `keep` replaces it in time.
    if values.status_path.is_some() {
        return BTreeMap::new();
    }

    let mut found = BTreeMap::new();
    for entry in plan.entries.iter().filter(|entry| entry.source == source) {
        let keys = match &entry.key {
            Some(key) => vec![key.as_str()],
            None if entry.options.takes_certificate() => vec![CERTIFICATE],
            None => values.keys.keys().map(String::as_str).collect(),
        };

        for key in keys {
            if let Some(expiry) = certificate_expiry(entry, key, values) {
                found.insert(format!("{}#{}", plan.sources[source], encode(key)), expiry);
            }
        }
    }

    found
}

fn certificate_expiry(entry: &Entry, key: &str, values: &Values) -> Option<i64> {
    let value = values.get(key)?;
    if !entry.options.is_base64 {
        return expiry_seconds(&value);
    }

    let decoded = decode(key, value.as_bytes()).ok()?;
    expiry_seconds(str::from_utf8(&decoded).ok()?)
}
