//! Warnings of an init container that has succeeded. The controller makes Events of them.

use wire::warning::Warning;

use crate::variables::Get;
use crate::{exit, log};

pub(crate) fn leave(warning: Warning, place: &str) {
    log::warning(&warning.text(place));
    exit::append_to_message(&warning.line(place));
}

/// A mutating admission policy cannot warn, so it passes what it has seen to this container.
pub(crate) fn leave_those_of_the_policy(get: Get<'_>) {
    if let Some(variable) = get("CIPHERTEXT_VARIABLE") {
        leave(Warning::Ciphertext, &format!("the variable {variable}"));
    }
    if let Some(container) = get("TOKEN_FILE_CONFLICT") {
        leave(Warning::NoTokenFile, &format!("the container {container}"));
    }
    if let Some(container) = get("SECRETS_PATH_CONFLICT") {
        leave(Warning::PathConflict, &format!("the container {container}"));
    }
}
