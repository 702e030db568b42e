//! Parses the addresses of Vault and of proxies. Errors never contain the address, because it may hold a password.

use std::fmt;
use std::net::IpAddr;

use hyper::Uri;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Endpoint {
    pub(crate) https: bool,
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Host and port as written, for the Host header.
    pub(crate) authority: String,
    /// The path before `/v1`, without a trailing slash.
    pub(crate) base: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EndpointError {
    #[error("it is not a URL")]
    NoUrl,
    #[error("it does not start with http:// or https://")]
    Scheme,
    #[error("it contains a user name or password (write an @ in its path as %40)")]
    User,
    #[error("it has no host")]
    NoHost,
    #[error("its port is not a number from 1 to 65535")]
    Port,
}

impl Endpoint {
    pub(crate) fn parse(text: &str) -> Result<Self, EndpointError> {
        let uri: Uri = text.parse().map_err(|_| EndpointError::NoUrl)?;
        let https = match uri.scheme_str() {
            Some("http") => false,
            Some("https") => true,
            _ => return Err(EndpointError::Scheme),
        };

        // Checked in the whole text: `http://user:12#34@vault` parses as host `user`, and part of the password as the
        // port.
        if text.contains('@') {
            return Err(EndpointError::User);
        }

        let authority = uri.authority().ok_or(EndpointError::NoHost)?.as_str();
        let host = uri.host().unwrap_or_default();
        let port = match authority.strip_prefix(host).unwrap_or_default() {
            "" if https => 443,
            "" => 80,
            port => port_number(port).ok_or(EndpointError::Port)?,
        };

        let host = host.trim_start_matches('[').trim_end_matches(']');
        if host.is_empty() {
            return Err(EndpointError::NoHost);
        }

        Ok(Self {
            https,
            host: host.to_owned(),
            port,
            authority: authority.to_owned(),
            base: uri.path().trim_end_matches('/').to_owned(),
        })
    }

    /// Whether both addresses have the same scheme, host and port.
    pub(crate) fn same_server(&self, other: &Self) -> bool {
        self.https == other.https && self.port == other.port && same_host(&self.host, &other.host)
    }

    fn scheme(&self) -> &'static str {
        if self.https { "https" } else { "http" }
    }
}

/// `u16::from_str` alone would accept a sign.
fn port_number(port: &str) -> Option<u16> {
    let digits = port.strip_prefix(':').filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))?;
    digits.parse().ok().filter(|port| *port != 0)
}

/// Ignores letter case, a trailing dot and the notation of IPv6 addresses.
fn same_host(one: &str, other: &str) -> bool {
    let address = |host: &str| host.parse::<IpAddr>().ok();
    let name = |host| str::trim_end_matches(host, '.');
    name(one).eq_ignore_ascii_case(name(other)) || address(one).is_some_and(|one| address(other) == Some(one))
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}{}", self.scheme(), self.authority, self.base)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_parsed() {
        let endpoint = Endpoint::parse("https://[fd00::1]:8200/vault/").unwrap();
        assert_eq!((endpoint.https, endpoint.host.as_str(), endpoint.port), (true, "fd00::1", 8200));
        assert_eq!((endpoint.authority.as_str(), endpoint.base.as_str()), ("[fd00::1]:8200", "/vault"));
        assert_eq!(Endpoint::parse("https://vault").unwrap().port, 443);
        assert_eq!(Endpoint::parse("HTTP://vault").unwrap().port, 80);
        assert_eq!(Endpoint::parse("http://vault:8200").unwrap().base, "");
    }

    #[test]
    fn errors_never_contain_the_address() {
        for bad in [
            "",
            "vault:8200",
            "vault",
            "unix:///x",
            "http://",
            "http://:80",
            "http://v:",
            "http://a b",
            "http://u:hunter2@v",
            "http://v\n",
            "http://u:12#hunter2@v",
            "http://u:12/hunter2@v",
            "http://u:12?hunter2@v",
        ] {
            let error = Endpoint::parse(bad).unwrap_err().to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn invalid_port_is_rejected() {
        for port in ["82OO", "hunter2", "", "+80", "-1", "0", "65536", "8200 "] {
            for host in ["vault", "10.0.0.1", "[fd00::1]"] {
                let error = Endpoint::parse(&format!("http://{host}:{port}")).unwrap_err().to_string();
                assert!(port.len() < 2 || !error.contains(port), "{error}");
            }
        }

        assert!(Endpoint::parse("http://vault:82OO").unwrap_err().to_string().contains("port"));
    }

    #[test]
    fn same_server_ignores_notation() {
        let same = |one: &str, other: &str| Endpoint::parse(one).unwrap().same_server(&Endpoint::parse(other).unwrap());
        for (one, other) in [
            ("https://vault", "HTTPS://Vault:443/"),
            ("http://vault.svc.:80", "http://vault.svc"),
            ("http://[fd00::1]:8200", "http://[FD00:0::1]:8200/v"),
        ] {
            assert!(same(one, other), "{one} {other}");
        }

        for other in ["http://vault:443", "https://vault:8200", "https://vault-1"] {
            assert!(!same("https://vault", other), "{other}");
        }
    }
}
