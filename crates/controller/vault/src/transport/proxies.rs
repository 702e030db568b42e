//! The proxy for Vault, as in the Go version: `ALL_PROXY` is ignored, and there is no SOCKS.

use reqwest::Proxy;
use url::Url;
use wire::proxies::{PasswordNotEncoded, Proxies};

use crate::error::FatalError;

pub(crate) fn from_env() -> Proxies {
    Proxies::read(|name| std::env::var(name).ok())
}

pub(super) fn for_url(proxies: &Proxies, vault: &Url) -> Result<Option<Proxy>, FatalError> {
    let port = vault.port_or_known_default().unwrap_or_default();
    let chosen = proxies.choose(vault.scheme() == "https", vault.host_str().unwrap_or_default(), port);
    let Some(address) = chosen.map_err(|PasswordNotEncoded(variable)| FatalError::Proxy { variable })? else {
        return Ok(None);
    };

    let url = Url::parse(&address.url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let proxy = url.and_then(|url| Proxy::all(url).ok());
    proxy.map(Some).ok_or(FatalError::Proxy { variable: address.setting })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_errors_hide_the_password() {
        let vault = Url::parse("https://vault").unwrap();

        for bad in ["http://user:12#hunter@proxy:3128", "http://proxy:hunter", "socks5://user:hunter@proxy"] {
            let proxies = Proxies::read(|name| (name == "HTTPS_PROXY").then(|| bad.to_owned()));
            let error = for_url(&proxies, &vault).err().unwrap().to_string();
            assert!(error.contains("HTTPS_PROXY") && !error.contains("hunter") && !error.contains("12"), "{error}");
        }
    }
}
