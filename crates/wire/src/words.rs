//! Messages about Vault that the controller and the init container share, so that log lines, Events and `check`
//! agree.

/// Vault cannot be reached.
#[must_use]
pub fn unreachable(address: &str, why: &str) -> String {
    format!("Vault cannot be reached at {address}: {why}")
}

/// The address has http://, but the server expects TLS.
#[must_use]
pub fn speaks_https(address: &str) -> String {
    format!("the address {address} starts with http://, and the server there speaks https")
}

/// Whether an error page says that the server expects TLS. Go and nginx write "HTTPS", Apache writes "SSL".
#[must_use]
pub fn asks_for_https(body: &[u8]) -> bool {
    let text = String::from_utf8_lossy(body);
    ["HTTPS", "SSL"].iter().any(|word| text.contains(word))
}

/// The address has https://, but the server does not support TLS.
#[must_use]
pub fn speaks_http(address: &str) -> String {
    format!("the address {address} starts with https://, and the server there speaks http")
}

/// Vault accepted a login, but the answer has no token.
pub const MFA: &str = "Vault wants a second factor (login MFA), and gives no token without it";

/// The remedy for [`MFA`] at this mount.
#[must_use]
pub fn mfa_remedy(mount: &str) -> String {
    format!("take auth/{mount} out of the login enforcement (vault list identity/mfa/login-enforcement)")
}

/// Whether an error of Vault passes by itself, whatever its status. Many endpoints answer 400 if their storage fails.
#[must_use]
pub fn is_temporary(error: &str) -> bool {
    const LOST_LEADERSHIP: [&str; 8] = [
        "context canceled",
        "leadership lost",
        "leadership transfer in progress",
        "node is not the leader",
        "raft is already shutdown",
        "timed out enqueuing operation",
        "Vault is in standby mode",
        SEALED,
    ];

    error.contains(KV_UPGRADE) || LOST_LEADERSHIP.iter().any(|words| error.contains(words))
}

/// Whether the node lacks the write that a request has named. Vault answers 412. OpenBao answers 429 with an empty list of
/// errors, while its quotas give a message.
#[must_use]
pub fn is_lagging(status: u16, has_empty_errors: bool) -> bool {
    status == 412 || status == 429 && has_empty_errors
}

/// The error of a sealed node, also in OpenBao.
pub const SEALED: &str = "Vault is sealed";

/// A part of the error of a KV store that is being upgraded to version 2.
pub const KV_UPGRADE: &str = "from non-versioned to versioned data";

/// Whether a word of an error seems to contain a token of Vault or OpenBao, or a JWT such as a service account token.
#[must_use]
pub fn has_token(word: &str) -> bool {
    const FORMS: [&str; 4] = ["hvs.", "hvb.", "hvr.", "eyJ"];
    // OpenBao and Vault before 1.10. Host names contain these prefixes too, so an id of 24 characters must follow.
    const SHORT_FORMS: [&str; 3] = ["s.", "b.", "r."];

    let is_id = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_".contains(byte);
    let has_id = |(at, form): (usize, &str)| {
        let id = word.as_bytes()[at + form.len()..].iter().take_while(|byte| is_id(byte));
        id.clone().count() >= 24 && id.clone().any(u8::is_ascii_uppercase)
    };
    (word.len() >= 20 && FORMS.iter().any(|form| word.contains(form)))
        || SHORT_FORMS.iter().any(|form| word.match_indices(form).any(has_id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_of_vault_and_openbao_are_recognised() {
        let id = "zcRGGjMGDpYdaYbhRdrEcoxC";
        for token in ["hvs.ID", "s.ID", "s.ID.yAfmm1", "token=\"s.ID\",", "b.AAAAAQ-_ID", "r.ID", "eyJID"] {
            assert!(has_token(&token.replace("ID", id)), "{token}");
        }

        for word in ["tokens.", "s.short", "pods.kubernetes-vault-production-eu.svc", "é.s.é"] {
            assert!(!has_token(word), "{word}");
        }
    }

    #[test]
    fn servers_that_expect_tls_are_recognised() {
        for body in [
            "Client sent an HTTP request to an HTTPS server.\n",
            "<center>The plain HTTP request was sent to HTTPS port</center>",
            "You're speaking plain HTTP to an SSL-enabled server port.",
        ] {
            assert!(asks_for_https(body.as_bytes()), "{body}");
        }

        for body in ["", "<html>Bad Request</html>", r#"{"errors":["bad"]}"#] {
            assert!(!asks_for_https(body.as_bytes()), "{body}");
        }
    }
}
