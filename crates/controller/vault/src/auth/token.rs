//! A Vault token as a header value. Its bytes are wiped when the last request that uses them has ended. No `Debug`, no
//! `Display`.

use std::sync::Arc;

use bytes::Bytes;
use http::HeaderValue;
use zeroize::Zeroizing;

/// Clones share the bytes.
#[derive(Clone)]
pub(crate) struct Token {
    value: HeaderValue,
    /// The token's Vault namespace, if it is not the configured one.
    home: Option<Arc<str>>,
}

impl Token {
    /// `None` if `text` is empty or has characters that a header cannot carry.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text.is_empty() {
            return None;
        }

        let bytes = Bytes::from_owner(Zeroizing::new(text.as_bytes().to_vec()));
        let mut header = HeaderValue::from_maybe_shared(bytes).ok()?;
        header.set_sensitive(true);

        // Headers may carry bytes above 127, but Vault's tokens have none: the file is the wrong one.
        header.to_str().is_ok().then_some(Self { value: header, home: None })
    }

    pub(crate) fn header(&self) -> HeaderValue {
        self.value.clone()
    }

    /// The same token with its Vault namespace; empty for the root.
    pub(crate) fn in_namespace(self, home: &str) -> Self {
        Self { home: Some(home.trim_matches('/').into()), ..self }
    }

    /// The Vault namespace for requests about the token itself, if it is not the configured one.
    pub(crate) fn home(&self) -> Option<String> {
        self.home.as_deref().map(str::to_owned)
    }

    pub(crate) fn is(&self, other: &Self) -> bool {
        self.value == other.value
    }

    /// Removes the token from `text`: a response may echo it.
    pub(crate) fn redact(&self, text: &str) -> String {
        match self.value.to_str() {
            Ok(token) => text.replace(token, "[token]"),
            Err(_) => text.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_header_values_are_no_tokens() {
        for bad in ["", "a\nb", "a\rb", "a\0b", "hvs.\u{e9}", "\u{7f}"] {
            assert!(Token::parse(bad).is_none(), "{bad:?}");
        }
        assert!(Token::parse("hvs.CAESI-_x").is_some());
    }

    #[test]
    fn tokens_are_redacted() {
        let token = Token::parse("hvs.canary").unwrap();
        assert_eq!(format!("{:?}", token.header()), "Sensitive");
        assert_eq!(token.redact("no such token hvs.canary here"), "no such token [token] here");
    }
}
