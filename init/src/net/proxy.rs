//! Selects the proxy for a request to Vault from HTTP_PROXY, HTTPS_PROXY and NO_PROXY, as Go programs do.
//!
//! Errors never contain a proxy's address, because it may hold a password.

use percent_encoding::percent_decode_str;
use wire::NoProxy;
use zeroize::Zeroizing;

use super::endpoint::{Endpoint, EndpointError};

#[derive(Debug, thiserror::Error)]
#[error("Invalid {0}: {1}")]
pub(crate) struct ProxyError(&'static str, #[source] AddressError);

#[derive(Debug, thiserror::Error)]
enum AddressError {
    #[error("SOCKS proxies are not supported, only http:// and https:// ones")]
    Socks,
    #[error("in a user name or password, write / as %2F, ? as %3F and # as %23")]
    NotEscaped,
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
}

#[derive(Clone)]
pub(crate) struct Proxy {
    pub(crate) endpoint: Endpoint,
    /// The value of the Proxy-Authorization header.
    pub(crate) authorization: Option<Zeroizing<String>>,
}

/// The proxy variables. An address is parsed only when a request needs it, so an unused one may be invalid.
#[derive(Clone, Default)]
pub(crate) struct Proxies {
    http: Option<Zeroizing<String>>,
    https: Option<Zeroizing<String>>,
    exceptions: NoProxy,
}

impl Proxies {
    /// Reads the variables. The upper-case names take precedence.
    pub(crate) fn read(get: &impl Fn(&str) -> Option<String>) -> Self {
        let either = |upper: &str, lower: &str| get(upper).or_else(|| get(lower));
        Self {
            http: either("HTTP_PROXY", "http_proxy").map(Zeroizing::new),
            https: either("HTTPS_PROXY", "https_proxy").map(Zeroizing::new),
            exceptions: either("NO_PROXY", "no_proxy").map(|text| NoProxy::parse(&text)).unwrap_or_default(),
        }
    }

    /// The proxy for requests to `target`, if it needs one.
    pub(crate) fn for_target(&self, target: &Endpoint) -> Result<Option<Proxy>, ProxyError> {
        let (variable, text) = if target.https { ("HTTPS_PROXY", &self.https) } else { ("HTTP_PROXY", &self.http) };
        match text {
            Some(text) if !self.exceptions.covers(&target.host, target.port) => {
                Proxy::parse(text).map(Some).map_err(|why| ProxyError(variable, why))
            }
            _ => Ok(None),
        }
    }
}

impl Proxy {
    fn parse(text: &str) -> Result<Self, AddressError> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
        if scheme.starts_with("socks") {
            return Err(AddressError::Socks);
        }

        let authority_end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, behind) = rest.split_at(authority_end);
        if behind.contains('@') {
            // The text before it would be parsed as host and port, which are logged.
            return Err(AddressError::NotEscaped);
        }

        let (user, host) = match authority.rsplit_once('@') {
            Some((user, host)) => (Some(user), host),
            None => (None, authority),
        };
        let mut endpoint = Endpoint::parse(&format!("{scheme}://{host}"))?;
        endpoint.base.clear();
        Ok(Self { endpoint, authorization: user.map(basic_authorization) })
    }
}

/// No buffer grows here, because a reallocation would leave a copy of the password in memory.
fn basic_authorization(user_and_password: &str) -> Zeroizing<String> {
    let mut plain = Zeroizing::new(Vec::with_capacity(user_and_password.len() + 1));
    percent_decode_str(user_and_password).for_each(|byte| plain.push(byte));

    if !plain.contains(&b':') {
        plain.push(b':');
    }

    let encoded = Zeroizing::new(wire::base64_encode(&plain));
    Zeroizing::new(["Basic ", &encoded].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(env: &[(&str, &str)], target: &str) -> Result<Option<Proxy>, ProxyError> {
        let get = |name: &str| env.iter().find(|(key, _)| *key == name).map(|(_, v)| (*v).to_owned());
        Proxies::read(&get).for_target(&Endpoint::parse(target).unwrap())
    }

    fn used(env: &[(&str, &str)], target: &str) -> Option<String> {
        proxy(env, target).ok().unwrap().map(|proxy| proxy.endpoint.authority)
    }

    #[test]
    fn each_scheme_has_its_own_proxy() {
        let env = [("HTTP_PROXY", "http://a:1"), ("http_proxy", "http://b:1"), ("https_proxy", "c:3")];
        assert_eq!(used(&env, "http://vault:8200").as_deref(), Some("a:1"));
        assert_eq!(used(&env, "https://vault:8200").as_deref(), Some("c:3"));
        assert_eq!(used(&[("HTTP_PROXY", "a:1")], "https://vault"), None);
    }

    #[test]
    fn no_proxy_hosts_are_reached_directly() {
        let env = [("HTTP_PROXY", "a:1"), ("no_proxy", "[fd00::1]:8200")];
        assert_eq!(used(&env, "http://[fd00::1]:8200"), None);
        assert_eq!(used(&env, "http://[fd00::1]:8201").as_deref(), Some("a:1"));
    }

    #[test]
    fn credentials_become_a_header() {
        let proxy =
            proxy(&[("HTTP_PROXY", "http://us%65r:p%40ss@proxy:3128/")], "http://vault").ok().flatten().unwrap();
        assert_eq!(proxy.endpoint.authority, "proxy:3128");
        assert_eq!(proxy.authorization.unwrap().as_str(), "Basic dXNlcjpwQHNz");
    }

    #[test]
    fn invalid_escape_stays_as_written() {
        assert_eq!(*basic_authorization("a%+5%4"), format!("Basic {}", wire::base64_encode(b"a%+5%4:")));
    }

    #[test]
    fn errors_never_contain_the_password() {
        for bad in [
            "socks5://user:hunter2@proxy:1",
            "ftp://user:hunter2@proxy",
            "http://user:hunter2@:x",
            "http://user:hunter2@proxy:x",
            "http://user:hunter#2@proxy:3128",
            "user:hunter/2@proxy:3128",
            "http://hunter?2@proxy:3128",
            "http://user:12#hunter@proxy:3128",
        ] {
            let error = proxy(&[("HTTPS_PROXY", bad)], "https://vault").err().unwrap().to_string();
            assert!(error.starts_with("Invalid HTTPS_PROXY"), "{error}");
            assert!(!error.contains("hunter") && !error.contains("12"), "{error}");
        }
    }

    #[test]
    fn unused_proxy_may_be_invalid() {
        let env = [("HTTPS_PROXY", "socks5://proxy:1"), ("HTTP_PROXY", "a:x"), ("NO_PROXY", "inside")];
        assert_eq!(used(&env, "https://inside"), None);
        assert_eq!(used(&env, "http://127.0.0.1:8200"), None);
        assert_eq!(used(&env[..1], "http://vault"), None);
        assert!(proxy(&env, "https://vault").is_err() && proxy(&env, "http://vault").is_err());
    }
}
