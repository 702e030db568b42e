//! The proxy for requests to Vault.
//!
//! Errors never contain a proxy's address, because it may hold a password.

use percent_encoding::percent_decode_str;
use wire::proxies::{PasswordNotEncoded, Proxies};
use zeroize::Zeroizing;

use super::endpoint::{Endpoint, EndpointError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum ProxyError {
    #[error("Invalid {0}: SOCKS proxies are not supported, only http:// and https:// ones")]
    Socks(&'static str),
    #[error("Invalid {0}: {1}")]
    Endpoint(&'static str, #[source] EndpointError),
    #[error(transparent)]
    Password(#[from] PasswordNotEncoded),
}

#[derive(Clone)]
pub(crate) struct Proxy {
    pub(crate) endpoint: Endpoint,
    /// The value of the Proxy-Authorization header.
    pub(crate) authorization: Option<Zeroizing<String>>,
}

impl Proxy {
    /// The proxy for requests to `target`, if it needs one.
    pub(crate) fn choose(proxies: &Proxies, target: &Endpoint) -> Result<Option<Self>, ProxyError> {
        let Some(address) = proxies.choose(target.https, &target.host, target.port)? else { return Ok(None) };

        let (scheme, rest) = address.url.split_once("://").unwrap_or_default();
        if scheme.starts_with("socks") {
            return Err(ProxyError::Socks(address.setting));
        }

        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        let (user, host) = match authority.rsplit_once('@') {
            Some((user, host)) => (Some(user), host),
            None => (None, authority),
        };

        let endpoint = Endpoint::parse(&format!("{scheme}://{host}"));
        let endpoint = endpoint.map_err(|why| ProxyError::Endpoint(address.setting, why))?;
        Ok(Some(Self { endpoint, authorization: user.map(basic_authorization) }))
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
        Proxy::choose(&Proxies::read(get), &Endpoint::parse(target).unwrap())
    }

    fn used(env: &[(&str, &str)], target: &str) -> Option<String> {
        proxy(env, target).ok().unwrap().map(|proxy| proxy.endpoint.authority)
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
            assert!(error.contains("HTTPS_PROXY"), "{error}");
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
