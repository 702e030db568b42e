//! How the controller and a pod authenticate each other, and how a pod calls the controller.
//!
//! The controller shows a certificate with the URI [`controller_uri`]. Only then does the pod show its service account
//! token, whose audience is [`audience`]. In a call the pod connects and sends its token with `POST` [`CALL_PATH`].
//! After the answer 101 the roles are reversed, and the controller pushes over that connection.

/// The ALPN protocol of an init container that authenticates, and the `Upgrade` header of a call.
pub const PROTOCOL: &str = "kv-push/1";

/// The init container answers a `GET` of this path with the pod's token.
pub const PROOF_PATH: &str = "/proof";

/// A pod's token has a little over 1 KiB.
pub const TOKEN_BYTES_MAX: usize = 8 << 10;

/// The port at which pods call the controller.
pub const CALL_PORT: u16 = 45_680;

/// The path of a call.
pub const CALL_PATH: &str = "/v1/call";

/// The answer to a call from a replica that does not lead. The pod tries the next replica.
pub const NOT_THE_LEADER: u16 = 421;

/// Where a pod mounts its `token` and the controller's `ca.crt`, unless the variable of this name says otherwise.
pub const IDENTITY_PATH: &str = "/var/run/secrets/kubernetes-vault";

/// The key of the CA ConfigMap, and so the file in [`IDENTITY_PATH`], that names the Vault of the pod: a JSON object with
/// `addr`, and optionally `caCert`, `serverName`, `keyExchange` and `namespace`.
pub const VAULT_FILE: &str = "vault.json";

/// The start of the audience of each controller.
pub const SCHEME: &str = "kubernetes-vault://";

/// The audience of tokens for the controller behind this service. They are useless at any other controller.
#[must_use]
pub fn audience(namespace: &str, service: &str) -> String {
    format!("{SCHEME}{namespace}/{service}")
}

/// The URI in the certificate of each replica behind this service.
#[must_use]
pub fn controller_uri(namespace: &str, service: &str) -> String {
    format!("{}/peer", audience(namespace, service))
}

/// The namespace and the service in an [`audience`].
#[must_use]
pub fn parse_audience(audience: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-');
    let (namespace, service) = audience.strip_prefix(SCHEME)?.split_once('/')?;
    (is_name(namespace) && is_name(service)).then_some((namespace, service))
}

/// The claims of a token as JSON, without a check of its signature. Only for a pod's own token.
#[must_use]
pub fn unverified_claims(token: &str) -> Option<Vec<u8>> {
    let mut text = token.split('.').nth(1)?.replace('-', "+").replace('_', "/");
    while !text.len().is_multiple_of(4) {
        text.push('=');
    }
    crate::base64::decode(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_audience_names_one_service() {
        assert_eq!(parse_audience(&audience("team-a", "kv")), Some(("team-a", "kv")));
        for other in ["", "https://kubernetes.default.svc", "kubernetes-vault://a", "kubernetes-vault://a/b/peer"] {
            assert_eq!(parse_audience(other), None, "{other}");
        }
    }

    #[test]
    fn claims_are_base64url_without_padding() {
        assert_eq!(unverified_claims("h.-_8.s"), Some(vec![0xfb, 0xff]));
        assert_eq!(unverified_claims("no token"), None);
    }
}
