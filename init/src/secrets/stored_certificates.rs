//! Finds the certificates in KV secrets. Nothing renews them, so an expired one is delivered with a warning.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use references::certificate::CERTIFICATE;
use references::encode;

use super::certificates::expiry_seconds;
use super::plan::{Entry, Plan};
use super::read_vault::values::Values;
use super::write_files::decode;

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
        let only_key = entry.key.as_deref().or(entry.options.takes_certificate().then_some(CERTIFICATE));
        let only_value = only_key.and_then(|key| Some((key.into(), values.get(key)?)));
        let all_values = only_key.is_none().then(|| values.keys.iter());

        for (key, value) in all_values.into_iter().flatten().chain(only_value) {
            if let Some(expiry) = certificate_expiry(entry, &key, &value) {
                found.insert(format!("{}#{}", plan.sources[source], encode(&key)), expiry);
            }
        }
    }

    found
}

fn certificate_expiry(entry: &Entry, key: &str, value: &str) -> Option<i64> {
    if !entry.options.is_base64 {
        return expiry_seconds(value);
    }

    let decoded = decode(key, value.as_bytes()).ok()?;
    expiry_seconds(str::from_utf8(&decoded).ok()?)
}
