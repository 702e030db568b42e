//! Fuzz targets for the addresses of Vault and of proxies.

use hyper::header::HeaderValue;
use wire::proxies::Proxies;

use super::endpoint::Endpoint;
use super::proxy::Proxy;

#[test]
fn vault_address() {
    fuzzing::text(&["https://vault.svc:8200/prefix/", "HTTP://10.0.0.1", "http://[fd00::1]:80?a#b"], |text| {
        let endpoint = Endpoint::parse(text).ok()?;
        assert_eq!(Endpoint::parse(&endpoint.to_string()).as_ref(), Ok(&endpoint));
        assert!(endpoint.port != 0 && !endpoint.host.is_empty() && !endpoint.to_string().contains('@'));
        HeaderValue::from_str(&endpoint.authority).unwrap();
        Some(())
    });
}

/// The endpoint is logged, so no part of the user name or password may become its host or port.
#[test]
fn proxy_address() {
    let vault = Endpoint::parse("https://vault").unwrap();
    fuzzing::text(&["http://us%65r:p%40ss@proxy:3128/", "user:12@34@[fd00::1]:80", "https://proxy"], |text| {
        let proxies = Proxies::read(|name| (name == "HTTPS_PROXY").then(|| text.to_owned()));
        let proxy = Proxy::choose(&proxies, &vault).ok()??;
        assert_eq!(proxy.authorization.is_some(), text.contains('@'));

        if let Some((_, after_password)) = text.rsplit_once('@') {
            assert!(after_password.starts_with(&proxy.endpoint.authority));
            HeaderValue::from_str(&proxy.authorization.unwrap()).unwrap();
        }

        Some(())
    });
}
