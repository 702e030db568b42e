//! Chooses the proxy for the cluster or for Vault by the rules of Go, which kubectl and vault follow.
//!
//! Must never happen: a proxy of the environment for loopback, or a proxy's URL in an error. It may hold a password.

use url::{Position, Url};
use wire::NoProxy;
use zeroize::Zeroizing;

#[derive(Debug, thiserror::Error)]
#[error("{0} must be a URL with http://, https:// or socks5://, and a password in it must be percent-encoded")]
pub(crate) struct InvalidProxy(&'static str);

pub(crate) struct Proxy {
    pub(crate) url: Url,
}

impl Proxy {
    pub(crate) fn parse(setting: &'static str, text: &str) -> Result<Self, InvalidProxy> {
        let (scheme, rest) = text.trim().split_once("://").unwrap_or(("http", text.trim()));
        let scheme = match scheme.to_ascii_lowercase().as_str() {
            "http" => "http",
            "https" => "https",
            // Go always lets the proxy resolve the name.
            "socks5" | "socks5h" => "socks5h",
            _ => return Err(InvalidProxy(setting)),
        };

        let url = parse_url(&Zeroizing::new(format!("{scheme}://{rest}"))).ok_or(InvalidProxy(setting))?;

        // The HTTP clients accept fewer host names.
        http::uri::Authority::try_from(url.host_str().unwrap_or_default()).map_err(|_| InvalidProxy(setting))?;
        Ok(Self { url })
    }

    /// Takes the first of `names` that is set, unless `server` is on loopback or in `NO_PROXY`.
    pub(crate) fn of_environment(
        names: &[&'static str],
        server: &Url,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>, InvalidProxy> {
        let exceptions = NoProxy::parse(&in_either_case("NO_PROXY", variable).unwrap_or_default());
        let host = server.host_str().unwrap_or_default().trim_matches(['[', ']']);
        if exceptions.covers(host, server.port_or_known_default().unwrap_or_default()) {
            return Ok(None);
        }

        for name in names {
            if let Some(text) = in_either_case(name, variable) {
                return Self::parse(name, &text).map(Some);
            }
        }
        Ok(None)
    }
}

/// An `@` after the host means that a password has a character such as `/`. The user's name would become the host.
pub(crate) fn parse_url(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| url.has_host() && !url[Position::AfterPort..].contains('@'))
}

fn in_either_case(name: &str, variable: &dyn Fn(&str) -> Option<String>) -> Option<Zeroizing<String>> {
    [name, &name.to_lowercase()].into_iter().filter_map(variable).find(|value| !value.is_empty()).map(Zeroizing::new)
}
