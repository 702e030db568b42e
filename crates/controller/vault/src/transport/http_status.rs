//! Translates Vault's HTTP status codes into a [`VaultError`], e.g. a 429 into `RateLimited` or `Standby`.

use super::response::Response;
use domain::vault_error::VaultError;

/// The meaning of an unsuccessful response, whatever the path. Vault's own message is always kept.
pub(crate) fn classify(response: &Response) -> VaultError {
    let status = response.status;
    let retry_after = response.retry_after;
    let words = response.errors();
    match (status, &words) {
        (400..=404, Some(message)) if wire::words::is_temporary(message) => {
            VaultError::Unavailable { status, retry_after, words }
        }
        // Without Vault's JSON the 403 comes from a proxy or a service mesh and says nothing about the token.
        (403, Some(message)) => VaultError::Forbidden(message.as_str().into()),
        // Only sys/health answers 429 for "standby", and its body says so.
        (429, _) if response.says_standby() => VaultError::Standby,
        (429, _) if !response.says_lagging() => VaultError::RateLimited { retry_after, words },
        (472 | 473, _) => VaultError::Standby,
        (503, Some(message)) if message.to_ascii_lowercase().contains("sealed") => VaultError::Sealed,
        // The CIDRs of a binding are outside of the AppRole's. Vault means the request, not itself.
        (500, Some(message)) if message.contains("failed to verify subset relationship") => {
            VaultError::Rejected { status, cause: message.as_str().into() }
        }
        // Without Vault's JSON these codes come from a proxy and say nothing about the role.
        (400 | 404 | 405 | 413 | 422, Some(message)) => VaultError::Rejected { status, cause: message.as_str().into() },
        (200..=299, _) => VaultError::WrongAnswer(format!("unexpected response status {status}").into()),
        _ if !response.hint.is_empty() => {
            let problem = VaultError::Unavailable { status, retry_after, words }.problem();
            VaultError::Unreachable(problem.followed_by(response.hint))
        }
        _ => VaultError::Unavailable { status, retry_after, words },
    }
}

/// Whether Vault refused the request itself, so that retrying does not help.
pub(crate) fn is_refusal(error: &VaultError) -> bool {
    matches!(error, VaultError::Forbidden(_) | VaultError::Rejected { .. })
}

/// Vault's own message.
pub(crate) fn message(error: &VaultError) -> String {
    match error {
        VaultError::Forbidden(problem) if problem.cause().is_empty() => "permission denied".to_owned(),
        VaultError::Forbidden(problem) => problem.cause().to_owned(),
        VaultError::Rejected { status, cause } => format!("{status}: {}", cause.cause()),
        other => other.problem().cause().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_refusals_end_the_start() {
        assert!(is_refusal(&VaultError::Forbidden("".into())));
        assert!(is_refusal(&VaultError::Rejected { status: 400, cause: "".into() }));

        for temporary in [
            VaultError::Sealed,
            VaultError::Standby,
            VaultError::TimedOut(String::new()),
            VaultError::RateLimited { retry_after: None, words: None },
            VaultError::Unavailable { status: 500, retry_after: None, words: None },
            VaultError::Unreachable("".into()),
            VaultError::Redirected(String::new()),
            VaultError::WrongAnswer("".into()),
        ] {
            assert!(!is_refusal(&temporary), "{temporary:?}");
        }
    }
}
