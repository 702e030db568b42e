//! The user's client certificate, and the tokens that can change during `--wait`. kube sends the other credentials.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::HeaderValue;
use kube::config::{AuthInfo, ExecConfig};
use kubeconfig::Error;
use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use super::plugin::{self, Login};
use crate::clock::now_seconds;

/// A token must still be valid when the request arrives, by the server's clock.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);

type Secret = Zeroizing<Vec<u8>>;

pub(super) enum Credentials {
    Fixed,
    TokenFile { path: String, token: Secret },
    Plugin { plugin: Box<ExecConfig>, login: Login, is_refused: bool },
}

impl Credentials {
    /// Removes the token file and the plugin from `user`, so that kube does not use them too.
    pub(super) async fn take_from(user: &mut AuthInfo) -> Result<Self, Error> {
        let path = user.token_file.take();
        let plugin = user.exec.take();

        // kubectl prefers the file, and takes `token` only if it cannot read that.
        if let Some(path) = path.clone().filter(|_| user.token.is_some())
            && let Ok(token) = read("tokenFile", &path)
            && !token.trim_ascii().is_empty()
        {
            user.token = None;
            return Ok(Self::TokenFile { path, token });
        }

        let has_password = user.username.is_some() && user.password.is_some();
        if has_password || user.token.is_some() || user.auth_provider.is_some() {
            return Ok(Self::Fixed);
        }

        match (path, plugin) {
            (Some(path), _) => Ok(Self::TokenFile { token: read("tokenFile", &path)?, path }),
            (None, Some(plugin)) => {
                Ok(Self::Plugin { login: plugin::run(&plugin).await?, plugin: Box::new(plugin), is_refused: false })
            }
            (None, None) => Ok(Self::Fixed),
        }
    }

    /// Returns the client certificate and its key as PEM, or nothing.
    pub(super) fn identity(&self, user: &AuthInfo) -> Result<Secret, Error> {
        if let Self::Plugin { login, .. } = self
            && let (Some(certificate), Some(key)) = (&login.client_certificate_data, &login.client_key_data)
            && !certificate.is_empty()
        {
            return Ok([certificate.as_bytes(), key.expose_secret().as_bytes()].join(&b'\n').into());
        }

        let certificate_data = user.client_certificate_data.as_deref();
        let certificate = data_or_file("client-certificate", certificate_data, user.client_certificate.as_deref())?;
        let key_data = user.client_key_data.as_ref().map(ExposeSecret::expose_secret);
        let key = data_or_file("client-key", key_data, user.client_key.as_deref())?;

        match (certificate, key) {
            (Some(certificate), Some(key)) => Ok([certificate.as_slice(), &key].join(&b'\n').into()),
            (None, _) => Ok(Secret::default()),
            (Some(_), None) => Err(Error::HalfIdentity),
        }
    }

    pub(super) async fn authorization(&mut self) -> Result<Option<HeaderValue>, Error> {
        match self {
            Self::Fixed => Ok(None),
            Self::TokenFile { path, token } => {
                // The file may be missing or empty while a program replaces it, and a pipe can be read only once.
                if let Ok(current) = util::files::read(path.as_ref())
                    && !current.is_empty()
                {
                    *token = current;
                }

                bearer(token)
            }
            Self::Plugin { plugin, login, is_refused } => {
                if login.token.is_some() && (*is_refused || has_expired(login)) {
                    *login = plugin::run(plugin).await?;
                    *is_refused = false;
                }
                token_of(login)
            }
        }
    }

    /// The API server has answered 401. As with kubectl, the next request runs the plugin again, unless another one has.
    pub(super) fn on_unauthorized(&mut self, sent: &HeaderValue) {
        if let Self::Plugin { login, is_refused, .. } = self {
            *is_refused |= token_of(login).is_ok_and(|token| token.as_ref() == Some(sent));
        }
    }
}

fn token_of(login: &Login) -> Result<Option<HeaderValue>, Error> {
    bearer(login.token.as_ref().map_or("", ExposeSecret::expose_secret).as_bytes())
}

fn has_expired(login: &Login) -> bool {
    let soon_seconds = now_seconds() + EXPIRY_MARGIN.as_secs().cast_signed();

    // Go writes "no expiry" as a time in the year 1.
    login.expiration_timestamp.as_ref().is_some_and(|expiry| (0..=soon_seconds).contains(&expiry.0.as_second()))
}

fn bearer(token: &[u8]) -> Result<Option<HeaderValue>, Error> {
    let token = token.trim_ascii();
    if token.is_empty() {
        return Ok(None);
    }

    let mut value = HeaderValue::from_bytes(&Secret::new([b"Bearer ", token].concat())).map_err(|_| Error::Token)?;
    value.set_sensitive(true);
    Ok(Some(value))
}

fn data_or_file(field: &str, data: Option<&str>, path: Option<&str>) -> Result<Option<Secret>, Error> {
    let Some(data) = data else { return path.map(|path| read(field, path)).transpose() };

    let mut data = Zeroizing::new(data.to_owned());
    data.retain(|character| !character.is_ascii_whitespace());
    let decoded = BASE64_STANDARD.decode(&data).map_err(|_| Error::Invalid(format!("{field}-data")))?;
    Ok(Some(decoded.into()))
}

/// Not `util::files`, because a password manager may serve the file as a pipe.
fn read(field: &str, path: &str) -> Result<Secret, Error> {
    std::fs::read(path).map(Secret::new).map_err(|cause| Error::Read(format!("the file of {field}"), cause))
}
