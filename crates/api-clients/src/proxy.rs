//! The proxy for the cluster or for Vault. Like kubectl and vault, it may be SOCKS.
//!
//! Must never happen: a proxy's URL in an error. It may hold a password.

use url::Url;
use wire::proxies::{PasswordNotEncoded, Proxies, ProxyAddress};

#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidProxy {
    #[error("{0} must be HOST:PORT, or a URL with http://, https:// or socks5://")]
    Url(&'static str),
    #[error(transparent)]
    Password(#[from] PasswordNotEncoded),
}

pub(crate) struct Proxy {
    pub(crate) url: Url,
}

impl Proxy {
    pub(crate) fn parse(setting: &'static str, text: &str) -> Result<Self, InvalidProxy> {
        Self::at(&ProxyAddress::new(setting, text)?)
    }

    pub(crate) fn choose(proxies: &Proxies, server: &Url) -> Result<Option<Self>, InvalidProxy> {
        let port = server.port_or_known_default().unwrap_or_default();
        let chosen = proxies.choose(server.scheme() == "https", server.host_str().unwrap_or_default(), port)?;

        chosen.as_ref().map(Self::at).transpose()
    }

    fn at(address: &ProxyAddress) -> Result<Self, InvalidProxy> {
        let invalid = || InvalidProxy::Url(address.setting);
        let mut url = Url::parse(&address.url).map_err(|_| invalid())?;

        match url.scheme() {
            "http" | "https" | "socks5h" => {}
            // Go always lets the proxy resolve the name.
            "socks5" => url.set_scheme("socks5h").map_err(|()| invalid())?,
            _ => return Err(invalid()),
        }

        // The HTTP clients accept fewer host names.
        http::uri::Authority::try_from(url.host_str().unwrap_or_default()).map_err(|_| invalid())?;
        Ok(Self { url })
    }
}
