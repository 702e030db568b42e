//! Finds Vault, its CAs and the user's token, as the commands `vault` and `bao` do.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use reqwest::ClientBuilder;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use url::Url;
use wire::verifier::{Verifier, certificates};
use zeroize::Zeroizing;

use super::Vault;
use crate::error::{Cause, Error};
use crate::proxy::{InvalidProxy, Proxy, parse_url};

const DEFAULT_ADDRESS: &str = "https://127.0.0.1:8200";

/// A token helper may ask the user to unlock a keychain.
const HELPER_LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct Settings<'a> {
    pub(crate) variable: &'a dyn Fn(&str) -> Option<String>,
    pub(crate) home: PathBuf,
}

impl Vault {
    /// Returns `None` if the user has no token, and no agent that adds one.
    pub(crate) async fn find(settings: &Settings<'_>) -> Result<Option<Self>, Error> {
        let token = settings.token().await?;
        if token.is_empty() && settings.get("AGENT_ADDR").is_none() {
            return Ok(None);
        }
        let address = settings.address();
        let Some(url) = parse_url(&address).filter(|url| ["http", "https"].contains(&url.scheme())) else {
            return Err(Error::VaultSetting("VAULT_ADDR", "it must be a URL with https:// or http://".into()));
        };
        let namespace = settings.get("NAMESPACE").unwrap_or_default();
        let mut headers = HeaderMap::new();
        for (header, value) in
            [("x-vault-request", &b"true"[..]), ("x-vault-token", &token), ("x-vault-namespace", namespace.as_bytes())]
        {
            let invalid = |error| Error::VaultSetting("the token or VAULT_NAMESPACE", Cause::from(error));
            let mut value = HeaderValue::from_bytes(value).map_err(invalid)?;
            value.set_sensitive(true);
            if !value.is_empty() {
                headers.insert(header, value);
            }
        }
        Ok(Some(Self { client: settings.client(&url)?, address, namespace, headers }))
    }
}

impl Settings<'_> {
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

    /// The token is empty if the user has none.
    pub(super) async fn token(&self) -> Result<Zeroizing<Vec<u8>>, Error> {
        let file = self.home.join(".vault-token");
        let token = match (self.get("TOKEN"), self.token_helper()) {
            (Some(token), _) => token.into_bytes().into(),
            (None, Some(helper)) => {
                run_helper(&helper).await.map_err(|error| Error::VaultSetting("token_helper", error.into()))?
            }
            (None, None) if file.exists() => read(&file)?,
            (None, None) => Zeroizing::default(),
        };
        Ok(token.trim_ascii().to_vec().into())
    }

    /// This is the only setting in the configuration file of both commands.
    fn token_helper(&self) -> Option<String> {
        let of_bao = Some(self.home.join(".bao")).filter(|path| self.is_for_bao() && path.is_file());
        let path = self.get("CONFIG_PATH").map(PathBuf::from).or(of_bao).unwrap_or_else(|| self.home.join(".vault"));
        let file = read(&path).ok()?;
        String::from_utf8_lossy(&file).lines().find_map(|line| {
            let value = line.trim_start_matches(['\u{feff}', ' ', '\t']).strip_prefix("token_helper")?;
            value.split('"').nth(1).filter(|helper| !helper.is_empty()).map(str::to_owned)
        })
    }

    fn proxy(&self, vault: &Url) -> Result<Option<Proxy>, InvalidProxy> {
        // The user has named this proxy for Vault, so it also applies to loopback.
        if let Some(text) = self.get("PROXY_ADDR").or_else(|| self.get("HTTP_PROXY")) {
            return Proxy::parse("VAULT_PROXY_ADDR", &Zeroizing::new(text)).map(Some);
        }

        // vault ignores ALL_PROXY, but 0.7.0 has used it. It stays where the proxy cannot read the token.
        let names: &[_] = if vault.scheme() == "https" { &["HTTPS_PROXY", "ALL_PROXY"] } else { &["HTTP_PROXY"] };
        Proxy::of_environment(names, vault, self.variable)
    }

    fn client(&self, vault: &Url) -> Result<reqwest::Client, Error> {
        // A redirect could take the token to another server, and so could reqwest's own choice of a proxy.
        let mut builder = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).no_proxy();

        if let Some(proxy) = self.proxy(vault).map_err(|error| Error::VaultSetting("the proxy", error.into()))? {
            let proxy = reqwest::Proxy::all(proxy.url)
                .map_err(|error| Error::VaultSetting("the proxy", error.without_url().into()))?;
            builder = builder.proxy(proxy);
        }

        let mut identity = Zeroizing::new(Vec::new());
        for path in ["CLIENT_CERT", "CLIENT_KEY"].into_iter().filter_map(|name| self.get(name)) {
            identity.extend(read(Path::new(&path))?.iter().chain(b"\n"));
        }
        self.with_tls(builder, &self.cas()?, &identity)
            .map_err(|error| Error::VaultSetting("VAULT_CACERT or another TLS setting", error))
    }

    fn cas(&self) -> Result<Vec<u8>, Error> {
        match (self.get("CACERT"), self.get("CACERT_BYTES"), self.get("CAPATH")) {
            (Some(file), ..) => Ok([read(Path::new(&file))?.as_slice(), b"\n"].concat()),
            (None, Some(pem), _) => Ok(pem.into_bytes()),
            (None, None, Some(directory)) => {
                let entries =
                    std::fs::read_dir(&directory).map_err(|error| Error::VaultFile(directory.into(), error))?;
                let mut all = vec![b'\n'];
                for path in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()) {
                    all.extend(read(&path)?.iter().chain(b"\n"));
                }
                Ok(all)
            }
            (None, None, None) => Ok(Vec::new()),
        }
    }

    /// reqwest knows the CAs of the operating system. Our verifier accepts the certificates that Go accepts.
    fn with_tls(&self, mut builder: ClientBuilder, cas: &[u8], identity: &[u8]) -> Result<reqwest::Client, Cause> {
        let skips =
            self.get("SKIP_VERIFY").is_some_and(|value| ["1", "t", "true"].contains(&value.to_lowercase().as_str()));
        let name = self.get("TLS_SERVER_NAME").map(ServerName::try_from).transpose()?;
        if skips || cas.is_empty() && name.is_none() && self.address().starts_with("https:") {
            if !identity.is_empty() {
                builder = builder.identity(reqwest::Identity::from_pem(identity)?);
            }
            return Ok(builder.tls_danger_accept_invalid_certs(skips).build()?);
        }
        let provider = Arc::new(crate::request::tls_provider());
        let verifier = match cas {
            [] => Verifier::with_public_roots(Arc::clone(&provider))?,
            pem => Verifier::with_roots(certificates(pem)?, Arc::clone(&provider))?,
        };
        let tls = rustls::ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
        let tls = tls.dangerous().with_custom_certificate_verifier(Arc::new(verifier.expecting(name)));
        let tls = match identity {
            [] => tls.with_no_client_auth(),
            pem => tls.with_client_auth_cert(certificates(pem)?, PrivateKeyDer::from_pem_slice(pem)?)?,
        };
        Ok(builder.tls_backend_preconfigured(tls).build()?)
    }
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    util::files::read(path).map_err(|error| Error::VaultFile(path.to_owned(), error))
}

async fn run_helper(helper: &str) -> std::io::Result<Zeroizing<Vec<u8>>> {
    let child = tokio::process::Command::new(helper).arg("get").stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let output = tokio::time::timeout(HELPER_LIMIT, child.wait_with_output()).await??;
    let token = Zeroizing::new(output.stdout);
    if output.status.success() { Ok(token) } else { Err(std::io::Error::other(format!("{helper}: {}", output.status))) }
}

#[cfg(test)]
mod tests;
