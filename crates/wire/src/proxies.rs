//! Chooses the proxy for a server from HTTP_PROXY, HTTPS_PROXY and NO_PROXY, as Go programs do.
//!
//! Must never happen: a proxy for loopback, or a proxy's address in an error. It may hold a password.

use std::fmt;

use zeroize::Zeroizing;

use crate::no_proxy::NoProxy;

/// The proxy variables. An address is checked only when a server needs it, so an unused one may be invalid.
#[derive(Clone, Default)]
pub struct Proxies {
    http: Option<Zeroizing<String>>,
    https: Option<Zeroizing<String>>,
    exceptions: NoProxy,
}

/// The address of a proxy. Each client parses the URL itself, because they support different schemes.
pub struct ProxyAddress {
    /// The name of the variable or setting that has it.
    pub setting: &'static str,
    /// It has a scheme.
    pub url: Zeroizing<String>,
}

/// A password has a character that ends the host, so its start would be read as a host and a port. It holds the name of
/// the setting.
#[derive(Debug)]
pub struct PasswordNotEncoded(pub &'static str);

impl fmt::Display for PasswordNotEncoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} must be a URL: in a user name or password, write / as %2F, ? as %3F and # as %23", self.0)
    }
}

impl std::error::Error for PasswordNotEncoded {}

impl Proxies {
    /// Reads the variables. A name in upper case wins over the same in lower case.
    pub fn read(get: impl Fn(&str) -> Option<String>) -> Self {
        let either = |name: &str| {
            let set = |name: &str| get(name).filter(|value| !value.is_empty());
            set(name).or_else(|| set(&name.to_lowercase())).map(Zeroizing::new)
        };

        Self {
            http: either("HTTP_PROXY"),
            https: either("HTTPS_PROXY"),
            exceptions: either("NO_PROXY").map_or_default(|text| NoProxy::parse(&text)),
        }
    }

    /// Returns the proxy for a server, if it needs one. An IPv6 address may have brackets.
    ///
    /// # Errors
    /// See [`ProxyAddress::new`].
    pub fn choose(&self, is_https: bool, host: &str, port: u16) -> Result<Option<ProxyAddress>, PasswordNotEncoded> {
        if self.exceptions.covers(host.trim_matches(['[', ']']), port) {
            return Ok(None);
        }

        let (variable, address) = if is_https { ("HTTPS_PROXY", &self.https) } else { ("HTTP_PROXY", &self.http) };
        address.as_ref().map(|address| ProxyAddress::new(variable, address)).transpose()
    }
}

impl ProxyAddress {
    /// Like Go, this reads `proxy:3128` as `http://proxy:3128`.
    ///
    /// # Errors
    /// An `@` follows the host.
    pub fn new(setting: &'static str, address: &str) -> Result<Self, PasswordNotEncoded> {
        let (scheme, rest) = address.trim().split_once("://").unwrap_or(("http", address.trim()));

        // A Windows account is `DOMAIN\user`, and the crate `url` would take that backslash for a slash.
        let rest = Zeroizing::new(rest.replace('\\', "%5C"));
        let url = Zeroizing::new([&scheme.to_ascii_lowercase(), "://", &rest].concat());

        if has_unencoded_password(&url) { Err(PasswordNotEncoded(setting)) } else { Ok(Self { setting, url }) }
    }
}

/// Whether an `@` follows the host of a URL. A password then has a character that ends the host, such as `/`, so a parser
/// would take the user's name for the host, and print the rest as a path.
#[must_use]
pub fn has_unencoded_password(url: &str) -> bool {
    let after_scheme = url.split_once(':').and_then(|(_, rest)| rest.strip_prefix("//")).unwrap_or(url);

    after_scheme.split_once(['/', '\\', '?', '#']).is_some_and(|(_, after_host)| after_host.contains('@'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(variables: &[(&str, &str)], is_https: bool, host: &str) -> Result<Option<String>, PasswordNotEncoded> {
        let get = |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
        Ok(Proxies::read(get).choose(is_https, host, 8200)?.map(|address| address.url.to_string()))
    }

    #[test]
    fn each_scheme_has_its_own_proxy() {
        let all = [("HTTP_PROXY", "HTTP://a:1"), ("http_proxy", "b:2"), ("HTTPS_PROXY", ""), ("https_proxy", "c:3\n")];

        assert_eq!(choose(&all, false, "vault").unwrap().unwrap(), "http://a:1");
        assert_eq!(choose(&all, true, "vault").unwrap().unwrap(), "http://c:3");
        assert_eq!(choose(&all[..2], true, "vault").unwrap(), None);
    }

    #[test]
    fn backslash_belongs_to_the_user_name() {
        let url = choose(&[("HTTPS_PROXY", r"CORP\me:a@proxy")], true, "vault").unwrap();
        assert_eq!(url.unwrap(), "http://CORP%5Cme:a@proxy");
    }

    #[test]
    fn loopback_and_no_proxy_are_reached_directly() {
        let all = [("HTTP_PROXY", "a:1"), ("no_proxy", "[fd00::1]:8200,[fd00::2]:8201")];

        for (host, has_proxy) in [("127.0.0.1", false), ("[fd00::1]", false), ("fd00::1", false), ("fd00::2", true)] {
            assert_eq!(choose(&all, false, host).unwrap().is_some(), has_proxy, "{host}");
        }
    }

    #[test]
    fn password_that_ends_the_host_is_refused_and_not_shown() {
        for bad in ["http://user:12#hunter@proxy", "user:12/hunter@proxy", "hunter?12@proxy"] {
            let error = choose(&[("HTTPS_PROXY", bad)], true, "vault").unwrap_err().to_string();
            assert!(error.starts_with("HTTPS_PROXY") && !error.contains("hunter") && !error.contains("12"), "{error}");

            assert_eq!(choose(&[("HTTPS_PROXY", bad)], true, "localhost").unwrap(), None);
        }
    }
}
