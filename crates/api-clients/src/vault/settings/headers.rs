//! The headers of each request to Vault. Any of them may hold a credential, so no error quotes one.

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue};
use secrecy::{ExposeSecret as _, SecretString};
use zeroize::Zeroizing;

use super::Settings;
use crate::error::{Cause, Error};

impl Settings<'_> {
    pub(super) fn headers(&self, token: &[u8], namespace: &str) -> Result<HeaderMap, Error> {
        let mut headers = match self.get("HEADERS").map(Zeroizing::new) {
            Some(json) => parse(&json).map_err(|cause| Error::VaultSetting("VAULT_HEADERS", cause))?,
            None => HeaderMap::new(),
        };

        headers.insert("x-vault-request", HeaderValue::from_static("true"));
        for (setting, name, value) in
            [("the token", "x-vault-token", token), ("VAULT_NAMESPACE", "x-vault-namespace", namespace.as_bytes())]
        {
            if !value.is_empty() {
                headers.insert(name, sensitive(value).map_err(|cause| Error::VaultSetting(setting, cause))?);
            }
        }
        Ok(headers)
    }
}

fn parse(json: &str) -> Result<HeaderMap, Cause> {
    let object: Option<BTreeMap<String, SecretString>> =
        serde_json::from_str(json).map_err(|_| "it must be a JSON object whose values are strings")?;

    let mut headers = HeaderMap::new();
    for (name, value) in object.unwrap_or_default() {
        let name = HeaderName::try_from(name)?;
        // Such a header could change the namespace, or make Vault create a wrapping token.
        if name.as_str().starts_with("x-vault-") {
            return Err("no name may start with X-Vault-".into());
        }
        headers.append(name, sensitive(value.expose_secret().as_bytes())?);
    }
    Ok(headers)
}

fn sensitive(value: &[u8]) -> Result<HeaderValue, Cause> {
    let mut value = HeaderValue::from_bytes(value).map_err(|_| "it has a line break or another control character")?;
    value.set_sensitive(true);
    Ok(value)
}
