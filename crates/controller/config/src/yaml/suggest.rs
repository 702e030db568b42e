//! Suggests a known key for an unknown one.

use strsim::osa_distance;

/// The candidate nearest to `key` (both full keys, `vault.addr`); `None` only without candidates.
///
/// A key may be misspelt, or it may be in the wrong section (`watchNamespace` at the top). So the distance is that of the
/// whole path, or that of the last part plus one, whichever is less.
pub(crate) fn nearest<'c>(key: &str, candidates: impl Iterator<Item = &'c str>) -> Option<&'c str> {
    let key = key.to_lowercase();
    candidates.min_by_key(|candidate| {
        let candidate = candidate.to_lowercase();
        let whole = osa_distance(&key, &candidate);
        let moved = osa_distance(last(&key), last(&candidate)) + 1;
        (whole.min(moved), whole)
    })
}

/// Whether a part of the full `key` starts with `name`, or is a misspelling of it.
pub(crate) fn resembles(key: &str, name: &str) -> bool {
    const TYPOS_MAX: usize = 2;

    let is_misspelt = |part: &str| part.len() <= 2 * name.len() && osa_distance(part, name) <= TYPOS_MAX;
    key.to_lowercase().split('.').any(|part| part.starts_with(name) || is_misspelt(part))
}

fn last(key: &str) -> &str {
    key.rsplit('.').next().unwrap_or(key)
}
