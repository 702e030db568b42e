//! The service account token for the login, and what it says about itself.

use std::io;
use std::path::Path;

use serde::Deserialize;
use wire::proof::{self, TOKEN_BYTES_MAX};
use zeroize::Zeroizing;

use crate::files::directory::read_projected_file;

pub(super) struct AccountToken {
    pub(super) text: Zeroizing<String>,
    pub(super) claims: Claims,
}

/// Not verified: they only explain Vault's errors, and those of the pod's settings.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Claims {
    /// `system:serviceaccount:NAMESPACE:NAME`.
    pub(super) sub: String,
    pub(super) aud: Vec<String>,
    pub(super) iss: String,
    pub(super) nbf: Option<i64>,
    pub(super) exp: Option<i64>,
}

/// The admission policy asks for no more, unless the chart's values say that the mount is Kubernetes auth.
const SHORT_LIFE_SECONDS_MAX: i64 = 5 * 86_400;

#[derive(Debug, thiserror::Error)]
pub(super) enum TokenError {
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error("it is not a service account token")]
    Invalid,
    #[error("its audience is the controller, which could then log in with the token that the pod shows to it")]
    ForController,
}

impl AccountToken {
    pub(super) fn read(path: &Path) -> Result<Self, TokenError> {
        let content = read_projected_file(path, TOKEN_BYTES_MAX)?;
        let text = str::from_utf8(&content).map_err(|_| TokenError::Invalid)?;
        let text = wire::byte_order_mark::strip(text).trim();
        let claims = proof::unverified_claims(text).and_then(|json| serde_json::from_slice::<Claims>(&json).ok());
        let claims = claims.ok_or(TokenError::Invalid)?;
        if claims.aud.iter().any(|audience| proof::parse_audience(audience).is_some()) {
            return Err(TokenError::ForController);
        }

        Ok(Self { text: text.to_owned().into(), claims })
    }
}

impl Claims {
    pub(super) fn is_long_lived(&self) -> bool {
        self.nbf.zip(self.exp).is_some_and(|(start, end)| end.saturating_sub(start) > SHORT_LIFE_SECONDS_MAX)
    }

    /// The namespace and the name of the service account.
    pub(super) fn account(&self) -> (&str, &str) {
        let account = self.sub.strip_prefix("system:serviceaccount:").and_then(|rest| rest.split_once(':'));
        account.unwrap_or(("NAMESPACE", "NAME"))
    }
}
