//! Reads `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` like Go, and so like the Go version. `ALL_PROXY` is ignored, and
//! loopback addresses are never proxied.

use reqwest::Proxy;
use url::Url;
use wire::NoProxy;

use crate::error::FatalError;

/// No `Debug`: a proxy's address may hold a password.
#[derive(Clone, Default)]
pub(crate) struct Proxies {
    pub(crate) http: Option<String>,
    pub(crate) https: Option<String>,
    pub(crate) none_for: NoProxy,
}

impl Proxies {
    pub(crate) fn from_env() -> Self {
        let first = |names: [&str; 2]| {
            names.into_iter().filter_map(|name| std::env::var(name).ok()).find(|value| !value.is_empty())
        };
        Self {
            http: first(["HTTP_PROXY", "http_proxy"]),
            https: first(["HTTPS_PROXY", "https_proxy"]),
            none_for: first(["NO_PROXY", "no_proxy"]).map(|text| NoProxy::parse(&text)).unwrap_or_default(),
        }
    }

    pub(crate) fn for_url(&self, target: &Url) -> Result<Option<Proxy>, FatalError> {
        let (variable, address) = match target.scheme() {
            "https" => ("HTTPS_PROXY", &self.https),
            _ => ("HTTP_PROXY", &self.http),
        };
        let Some(address) = address else { return Ok(None) };

        let host = target.host_str().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
        if self.none_for.covers(host, target.port_or_known_default().unwrap_or_default()) {
            return Ok(None);
        }

        // Go reads `proxy:3128` as `http://proxy:3128`.
        let address = if address.contains("://") { address.clone() } else { format!("http://{address}") };

        // An @ after the host means that the password contains a character that ends the host; its beginning would be
        // read as the port.
        let is_whole = |url: &Url| !url[url::Position::AfterPort..].contains('@');
        let parsed = Url::parse(&address).ok().filter(|url| matches!(url.scheme(), "http" | "https") && is_whole(url));
        let parsed = parsed.ok_or(FatalError::Proxy { variable })?;
        Proxy::all(parsed).map(Some).map_err(|_| FatalError::Proxy { variable })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_errors_hide_the_password() {
        let target = Url::parse("https://vault").unwrap();
        for bad in [
            "http://user:hunter#2@proxy:3128",
            "http://user:12#hunter@proxy:3128",
            "user:12/hunter@proxy:3128",
            "http://hunter?2@proxy:3128",
            "http://proxy:hunter",
            "socks5://user:hunter@proxy",
        ] {
            let proxies = Proxies { https: Some(bad.to_owned()), ..Proxies::default() };
            let error = proxies.for_url(&target).err().unwrap().to_string();
            assert!(error.contains("HTTPS_PROXY") && !error.contains("hunter") && !error.contains("12"), "{error}");
        }

        let unused = Proxies { http: Some("socks5://proxy".into()), https: None, none_for: NoProxy::default() };
        assert!(unused.for_url(&target).unwrap().is_none(), "what no request needs is not read");
    }

    #[test]
    fn no_proxy_may_name_ports_and_subdomains() {
        let none_for = NoProxy::parse("*.inside.test,vault.test:8200,fd00::/8");
        let proxies = Proxies { http: None, https: Some("proxy:3128".into()), none_for };
        let is_proxied = |target: &str| proxies.for_url(&Url::parse(target).unwrap()).unwrap().is_some();
        for target in ["https://vault.inside.test", "https://vault.test:8200", "https://[fd00::1]:8200"] {
            assert!(!is_proxied(target), "{target}");
        }

        for target in ["https://inside.test", "https://vault.test", "https://[fe80::1]:8200"] {
            assert!(is_proxied(target), "{target}");
        }
    }
}
