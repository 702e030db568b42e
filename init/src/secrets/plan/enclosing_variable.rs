//! Finds the name by which the user knows the target of a line of SECRET_ENV.
//!
//! The policy gives each reference inside a variable's value a variable of its own, which the user has never seen. It
//! names the user's variable in the line's comment.

/// The names of the policy's variables start with this.
pub(super) const PREFIX: &str = "VAULT_REFERENCE_";

/// The user's variable follows this.
const COMMENT: &str = " # in ";

/// Returns `None` if the line names a variable of the user.
pub(super) fn describe(line: &str) -> Option<String> {
    let (target, _) = line.trim_start().split_once('=')?;
    let (container, name) = target.split_once('/')?;
    if !name.starts_with(PREFIX) {
        return None;
    }

    let (_, variable) = line.rsplit_once(COMMENT)?;
    Some(format!("a part of the variable {container}/{}", variable.trim()))
}

/// Returns the line's reference with its options.
pub(super) fn reference(line: &str) -> &str {
    let (_, rest) = line.split_once('=').unwrap_or_default();

    rest.rsplit_once(COMMENT).map_or(rest, |(reference, _)| reference)
}
