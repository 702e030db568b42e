//! Finds the values that an application may not get as they were meant. They are delivered, with a warning.

use std::collections::BTreeSet;

use jiff::Timestamp;
use references::certificate::{CERTIFICATE, Issued};
use references::encode;
use references::encoding::{Encoding, is_fragile};
use references::line::{Format, Target};
use wire::warning::Warning;

use super::certificates::has_expired;
use super::plan::template::Template;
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
    // Vault has just issued this one, and `keep` replaces it in time.
    if values.status_path.is_some() {
        return BTreeSet::new();
    }

    let mut expired = BTreeSet::new();
    for entry in plan.entries.iter().filter(|entry| entry.source == source) {
        let keys = match &entry.key {
            Some(key) => vec![key.as_str()],
            None if entry.options.takes_certificate() => vec![CERTIFICATE],
            None => values.keys.keys().map(String::as_str).collect(),
        };

        for key in keys {
            if is_expired_certificate(entry, key, values, now) {
                expired.insert(format!("{}#{}", plan.sources[source], encode(key)));
            }
        }
    }

    expired
}

fn is_expired_certificate(entry: &Entry, key: &str, values: &Values, now: Timestamp) -> bool {
    let Some(value) = values.get(key) else { return false };
    if !entry.options.is_base64 {
        return has_expired(&value, now);
    }

    let Ok(decoded) = decode(key, value.as_bytes()) else { return false };
    str::from_utf8(&decoded).is_ok_and(|text| has_expired(text, now))
}

/// Says how the references differ, if the pod gets a private key that does not fit its certificate.
pub(super) fn key_mismatch(plan: &Plan) -> Option<String> {
    let mut issued = Issued::default();
    for entry in &plan.entries {
        issued.add(&plan.sources[entry.source], entry.key.as_deref());
    }
    issued.mismatch()
}

/// Returns the places in texts at which a format changes a value. `value_of` returns an entry's value as it is written.
pub(super) fn in_texts<'a>(
    plan: &Plan,
    templates: &[&Template],
    value_of: impl Fn(&Entry) -> Option<&'a [u8]>,
) -> Vec<(Warning, String)> {
    let mut found = Vec::new();
    for entry in plan.entries.iter().filter(|entry| entry.options.encoding.is_none()) {
        if let Target::Part { origin, is_in_file: true, .. } = &entry.target
            && value_of(entry).is_some_and(is_fragile)
        {
            found.push((Warning::NotEncoded, origin.clone()));
        }
    }
    let is_escaped = |entry: &Entry| {
        entry.options.encoding == Some(Encoding::Json) && value_of(entry).is_some_and(|value| value.contains(&b'\\'))
    };
    for template in templates {
        let mut parts = template.parts_in_single_quotes().into_iter();
        let first = parts.find(|(part, _)| plan.entries.get(*part).is_some_and(is_escaped));
        found.extend(first.map(|(_, line)| (Warning::KeptEscape, format!("{}, line {line}", template.origin))));
    }
    found
}
