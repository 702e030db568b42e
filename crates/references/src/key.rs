//! Finds the value of `#KEY` in a secret with nested objects.

/// A key follows at most this many objects. Each level is parsed again, so the time grows with it.
pub const DEPTH_MAX: usize = 16;

/// In each object, a member with the whole name comes first. Otherwise the name ends at its first dot.
pub fn find<T>(secret: T, key: &str, member: impl Fn(&T, &str) -> Option<T>) -> Option<T> {
    let mut object = secret;
    let mut name = key;
    for _ in 0..DEPTH_MAX {
        if let Some(value) = member(&object, name) {
            return Some(value);
        }
        let (first, rest) = name.split_once('.')?;
        object = member(&object, first)?;
        name = rest;
    }

    None
}
