//! A request to Vault. Names in paths are escaped, so that one segment never becomes two.

use bytes::Bytes;
use http::{HeaderValue, Method};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use zeroize::Zeroizing;

use crate::auth::token::Token;

/// All but the unreserved characters of RFC 3986.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A path below `/v1/`.
#[derive(Clone, Default)]
pub(crate) struct ApiPath {
    plain: String,
    encoded: String,
}

impl ApiPath {
    /// Adds a fixed path or a mount, which may have several segments.
    pub(crate) fn then(mut self, path: &str) -> Self {
        for part in path.trim_matches('/').split('/') {
            self.push(part);
        }
        self
    }

    /// Adds a name as a single segment.
    pub(crate) fn name(mut self, name: &str) -> Self {
        self.push(name);
        self
    }

    fn push(&mut self, segment: &str) {
        if !self.plain.is_empty() {
            self.plain.push('/');
            self.encoded.push('/');
        }
        self.plain.push_str(segment);
        self.encoded.extend(utf8_percent_encode(segment, SEGMENT));
    }

    /// The path as it appears in policies and in a wrapping token's creation path.
    pub(crate) fn plain(&self) -> &str {
        &self.plain
    }

    pub(crate) fn encoded(&self) -> &str {
        &self.encoded
    }
}

#[derive(Clone)]
pub(crate) struct Request {
    pub(crate) method: Method,
    pub(crate) path: ApiPath,
    pub(crate) token: Option<Token>,
    pub(crate) wrap_ttl: Option<HeaderValue>,
    pub(crate) body: Option<Bytes>,
    /// A secret in the body, which must not appear in messages.
    pub(crate) secret: Option<Token>,
    /// `X-Vault-Index`: the write that a node must have seen before it answers.
    pub(crate) index: Option<String>,
    /// Overrides the client's Vault namespace; empty for the root.
    pub(crate) namespace: Option<String>,
}

impl Request {
    pub(crate) fn get(path: ApiPath) -> Self {
        Self {
            method: Method::GET,
            path,
            token: None,
            wrap_ttl: None,
            body: None,
            secret: None,
            index: None,
            namespace: None,
        }
    }

    /// A POST of `body` as JSON. The body may hold a secret, so its bytes are wiped after sending.
    pub(crate) fn post(path: ApiPath, body: &impl Serialize) -> Self {
        let mut bytes = Zeroizing::new(Vec::with_capacity(TYPICAL_BODY));
        // Serialising fails only for maps with keys that are no strings, and there are none.
        if serde_json::to_writer(&mut *bytes, body).is_err() {
            bytes.clear();
        }
        Self { method: Method::POST, body: Some(Bytes::from_owner(bytes)), ..Self::get(path) }
    }

    pub(crate) fn with_token(mut self, token: &Token) -> Self {
        self.token = Some(token.clone());
        self
    }

    /// A request about `token` itself, sent to the Vault namespace of the token.
    pub(crate) fn about(self, token: &Token) -> Self {
        Self { namespace: token.home(), ..self.with_token(token) }
    }
}

/// Enough for every request, including a service account token of 2 KiB. Growing the buffer would leave copies that are
/// not wiped.
const TYPICAL_BODY: usize = 8 * 1024;

/// The body `{}`.
#[derive(Serialize)]
pub(crate) struct Empty {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_escaped_to_one_segment() {
        let path = ApiPath::default().then("auth").then("team/approle").then("role").name("a b/../%2f?x#\n");
        assert_eq!(path.encoded(), "auth/team/approle/role/a%20b%2F..%2F%252f%3Fx%23%0A");
        assert_eq!(path.plain(), "auth/team/approle/role/a b/../%2f?x#\n");
        assert_eq!(ApiPath::default().then("/pki/").then("ca/pem").plain(), "pki/ca/pem");
    }
}
