//! Finds Vault, its CAs and the user's token, as the commands `vault` and `bao` do.

#[cfg(test)]
mod fuzz;
mod headers;
#[cfg(test)]
mod tests;
mod token;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crypto::KeyExchange;
use http::header::AUTHORIZATION;
use rustls::pki_types::ServerName;
use url::Url;
use wire::proxies::Proxies;
use wire::verifier::{Verifier, certificates};
use zeroize::Zeroizing;

pub use self::token::Token;
use super::{REQUEST_LIMIT, Vault};
use crate::error::{Cause, Error};
use crate::proxy::{InvalidProxy, Proxy};
use crate::tls::{self, Trust};
use crate::user_info::UserInfo;

const DEFAULT_ADDRESS: &str = "https://127.0.0.1:8200";

/// Shorter than the limit of a request, so that the error says that there was no connection.
const CONNECT_LIMIT: Duration = REQUEST_LIMIT.saturating_sub(Duration::from_secs(1));

pub struct Settings<'a> {
    pub variable: &'a dyn Fn(&str) -> Option<String>,
    pub home: PathBuf,
}

impl Vault {
    /// Returns `None` if the user has no token, and no agent that adds one.
    pub async fn find(settings: &Settings<'_>) -> Result<Option<Self>, Error> {
        let token = settings.token().await?;
        if token.is_empty() && settings.get("AGENT_ADDR").is_none() {
            return Ok(None);
        }

        Self::with_token(settings, &token).map(Some)
    }

    /// The token may be empty.
    pub fn with_token(settings: &Settings<'_>, token: &[u8]) -> Result<Self, Error> {
        let mut address = settings.address();
        if settings.socket().is_some() {
            address = "http://localhost".to_owned();
        }

        let Some(mut url) = parse_url(&address).filter(|url| ["http", "https"].contains(&url.scheme())) else {
            let why =
                "it must be a URL with https://, http:// or unix://, and a password in it must be percent-encoded";
            return Err(Error::VaultSetting("VAULT_ADDR", why.into()));
        };

        let namespace = settings.get("NAMESPACE").unwrap_or_default();
        let mut headers = settings.headers(token, &namespace)?;
        if let Some(user) = UserInfo::take_from(&mut url) {
            headers.entry(AUTHORIZATION).or_insert(user.basic());
            address = url.as_str().trim_end_matches('/').to_owned();
        }

        let key_exchange = settings.exact(KeyExchange::VARIABLE).unwrap_or_default().parse::<KeyExchange>();
        let key_exchange = key_exchange.map_err(|error| Error::VaultSetting("the key exchange", error.into()))?;

        Ok(Self {
            client: settings.client(&url, key_exchange)?,
            handshake_hint: key_exchange.hint(url.scheme() == "https"),
            address,
            namespace,
            headers,
            user_agent: crate::request::USER_AGENT,
            last_write: super::LastWrite::default(),
            rate_limit: None,
        })
    }
}

impl Settings<'_> {
    pub fn of_process() -> Self {
        Settings { variable: &|name| std::env::var(name).ok(), home: std::env::home_dir().unwrap_or_default() }
    }

    /// A user of both programs must not send the token of one to the server of the other.
    fn is_for_bao(&self) -> bool {
        self.exact("BAO_ADDR").is_some() || self.exact("VAULT_ADDR").is_none()
    }

    fn exact(&self, name: &str) -> Option<String> {
        (self.variable)(name).filter(|value| !value.is_empty())
    }

    /// `name` lacks the prefix. Like `bao`, this takes a variable of Vault if its own is not set.
    pub(super) fn get(&self, name: &str) -> Option<String> {
        self.exact(&format!("BAO_{name}"))
            .filter(|_| self.is_for_bao())
            .or_else(|| self.exact(&format!("VAULT_{name}")))
    }

    pub(super) fn address(&self) -> String {
        let address = self.get("AGENT_ADDR").or_else(|| self.get("ADDR"));
        address.as_deref().unwrap_or(DEFAULT_ADDRESS).trim().trim_end_matches('/').to_owned()
    }

    /// An agent may listen on a Unix socket.
    fn socket(&self) -> Option<PathBuf> {
        self.address().strip_prefix("unix://").map(PathBuf::from)
    }

    fn proxy(&self, vault: &Url) -> Result<Option<Proxy>, InvalidProxy> {
        // The user has named this proxy for Vault, so it also applies to loopback.
        if let Some(text) = self.get("PROXY_ADDR").or_else(|| self.get("HTTP_PROXY")) {
            return Proxy::parse("VAULT_PROXY_ADDR", &Zeroizing::new(text)).map(Some);
        }

        let proxy = Proxy::choose(&Proxies::read(self.variable), vault)?;
        if proxy.is_some() {
            return Ok(proxy);
        }

        // ALL_PROXY counts only for https://, where the proxy cannot read the token. vault ignores it, so it may have a
        // form that only other programs know.
        let with_all_proxy = Proxies::read(|name| match name {
            "HTTPS_PROXY" => self.exact("ALL_PROXY").or_else(|| self.exact("all_proxy")),
            _ => self.exact(name),
        });
        Ok(Proxy::choose(&with_all_proxy, vault).unwrap_or_default())
    }

    fn proxy_for_reqwest(&self, vault: &Url) -> Result<Option<reqwest::Proxy>, Error> {
        let Some(proxy) = self.proxy(vault).map_err(|error| Error::VaultSetting("the proxy", error.into()))? else {
            return Ok(None);
        };

        reqwest::Proxy::all(proxy.url)
            .map(Some)
            .map_err(|error| Error::VaultSetting("the proxy", error.without_url().into()))
    }

    fn client(&self, vault: &Url, key_exchange: KeyExchange) -> Result<reqwest::Client, Error> {
        // A redirect could take the token to another server, and so could reqwest's own choice of a proxy.
        let builder = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).no_proxy();
        let mut builder = builder.connect_timeout(CONNECT_LIMIT);
        if let Some(path) = self.socket() {
            builder = builder.unix_socket(path);
        } else if let Some(proxy) = self.proxy_for_reqwest(vault)? {
            builder = builder.proxy(proxy);
        }

        let mut identity = Zeroizing::new(Vec::new());
        for path in ["CLIENT_CERT", "CLIENT_KEY"].into_iter().filter_map(|name| self.get(name)) {
            identity.extend(read("VAULT_CLIENT_CERT or VAULT_CLIENT_KEY", Path::new(&path))?.iter().chain(b"\n"));
        }

        let invalid = |error| Error::VaultSetting("VAULT_CACERT or another TLS setting", error);
        let trust = self.trust(vault, &self.cas()?).map_err(invalid)?;

        let setting = if identity.is_empty() { "the system's CAs" } else { "VAULT_CLIENT_CERT or VAULT_CLIENT_KEY" };
        let tls = tls::config(trust, &identity, key_exchange).map_err(|error| Error::VaultSetting(setting, error))?;
        builder.tls_backend_preconfigured(tls).build().map_err(|error| invalid(error.into()))
    }

    /// Returns the content of the files, which may have a private key too.
    pub fn cas(&self) -> Result<Vec<u8>, Error> {
        match (self.get("CACERT"), self.get("CACERT_BYTES"), self.get("CAPATH")) {
            (Some(file), ..) => Ok([read("VAULT_CACERT", Path::new(&file))?.as_slice(), b"\n"].concat()),
            (None, Some(pem), _) => Ok(pem.into_bytes()),
            (None, None, Some(directory)) => {
                let entries = std::fs::read_dir(&directory)
                    .map_err(|error| unreadable("VAULT_CAPATH", directory.as_ref(), error))?;
                let mut all = vec![b'\n'];
                for path in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()) {
                    all.extend(read("VAULT_CAPATH", &path)?.iter().chain(b"\n"));
                }

                Ok(all)
            }
            (None, None, None) => Ok(Vec::new()),
        }
    }

    fn trust(&self, vault: &Url, cas: &[u8]) -> Result<Trust, Cause> {
        if self.get("SKIP_VERIFY").is_some_and(|value| ["1", "t", "true"].contains(&value.to_lowercase().as_str())) {
            return Ok(Trust::AnyServer);
        }

        let name = self.get("TLS_SERVER_NAME").map(ServerName::try_from).transpose()?;
        if cas.is_empty() && name.is_none() && vault.scheme() == "https" {
            return Ok(Trust::System);
        }

        let provider = Arc::new(crypto::provider());
        let verifier = match cas {
            [] => Verifier::with_public_roots(provider)?,
            pem => Verifier::with_roots(certificates(pem)?, provider)?,
        };
        Ok(Trust::Only(verifier.expecting(name)))
    }
}

fn parse_url(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| url.has_host() && !wire::proxies::has_unencoded_password(text))
}

fn read(setting: &'static str, path: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    util::files::read(path).map_err(|error| unreadable(setting, path, error))
}

/// A pipeline may set a variable to a key instead of its path, so only a path that exists is printed.
fn unreadable(setting: &'static str, path: &Path, error: io::Error) -> Error {
    if path.exists() { Error::VaultFile(path.to_owned(), error) } else { Error::VaultPath(setting, error) }
}
