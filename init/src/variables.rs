//! Parses environment variables of a common type: texts, flags and intervals.

use std::time::Duration;

use wire::duration;

use crate::exit::{Cause, ExitError};

/// A shorter interval would only load Vault.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Returns the value of an environment variable.
pub(crate) type Get<'a> = &'a dyn Fn(&str) -> Option<String>;

/// What this process runs as. Both get the same variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Command {
    Init,
    Keep,
}

/// The [`Get`] of this process.
pub(crate) fn get(name: &str) -> Option<String> {
    normalized(std::env::var_os(name)?.to_string_lossy().into_owned())
}

/// Whether the admission policy has made this container's variables from the pod's annotations.
pub(crate) fn is_from_label() -> bool {
    get("SETTINGS_FROM_LABEL").is_some()
}

/// Returns the name under which the user has written this setting.
pub(crate) fn written_name(variable: &str) -> &str {
    if !is_from_label() {
        return variable;
    }

    match variable {
        "SECRET_FILES" => "vault-secret-files",
        "SECRET_REFRESH_INTERVAL" => "vault-refresh-interval",
        "DISCARD_TOKEN" => "vault-discard-token",
        "ON_CHANGE" => "vault-on-change",
        _ => variable,
    }
}

/// An empty variable counts as unset. A trailing line end is removed: a Secret made with `echo` has one.
pub(crate) fn normalized(mut value: String) -> Option<String> {
    value.truncate(value.trim_end_matches(['\r', '\n']).len());
    (!value.is_empty()).then_some(value)
}

/// Stricter than the Go version's variables: `REVOKE_TOKEN=no` must not mean true.
pub(crate) fn flag(get: Get<'_>, name: &str, default: bool) -> Result<bool, ExitError> {
    let parsed = get(name).map_or(Ok(default), |value| value.to_ascii_lowercase().parse());
    parsed.map_err(|_| invalid(format!("Invalid {name}. Valid values are \"true\" and \"false\".")))
}

pub(crate) fn interval(get: Get<'_>, name: &str, default: Duration) -> Result<Duration, ExitError> {
    let Some(text) = get(name) else { return Ok(default) };
    let name = written_name(name);

    let interval = duration::parse(&text).map_err(|e| invalid(format!("Invalid {name} ({text}): {e}.")))?;
    let interval = Duration::try_from(interval).ok().filter(|interval| *interval >= INTERVAL_MIN);
    interval.ok_or_else(|| invalid(format!("Invalid {name} ({text}): it must be 1s or more.")))
}

pub(crate) fn invalid(what: impl Into<String>) -> ExitError {
    ExitError::new(Cause::Configuration, what)
}
