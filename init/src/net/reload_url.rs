//! The URL in ON_CHANGE, at which the application reloads its files.

use std::net::{IpAddr, Ipv4Addr};

use hyper::header::{CONTENT_LENGTH, HeaderMap, HeaderValue};
use hyper::{Method, Uri};
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::endpoint::Endpoint;
use super::http_client::{Client, RequestParts};

/// A URL on the pod's loopback interface.
#[derive(Clone)]
pub(crate) struct ReloadUrl {
    endpoint: Endpoint,
    /// With the query.
    path: String,
}

impl ReloadUrl {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut endpoint = Endpoint::parse(text).ok().filter(|endpoint| !endpoint.https)?;
        // Not resolved, because hostAliases could send the name elsewhere.
        if endpoint.host.eq_ignore_ascii_case("localhost") {
            endpoint.host = Ipv4Addr::LOCALHOST.to_string();
        }
        if !endpoint.host.parse().is_ok_and(|address: IpAddr| address.is_loopback()) {
            return None;
        }

        let uri: Uri = text.parse().ok()?;
        let query = uri.query().map_or_default(|query| format!("?{query}"));
        Some(Self { endpoint, path: format!("{}{query}", uri.path()) })
    }

    /// Sends an empty POST, without a proxy. A redirect is an error.
    pub(crate) async fn post(self, deadline: Instant) -> Result<(), String> {
        let headers = HeaderMap::from_iter([(CONTENT_LENGTH, HeaderValue::from_static("0"))]);
        let request = RequestParts {
            method: Method::POST,
            path: &self.path,
            headers,
            body: Zeroizing::default(),
            answer_max: None,
        };

        match Client::new(self.endpoint.clone(), None, None, None).send(request, deadline).await {
            Ok(reply) if reply.status.is_success() => Ok(()),
            Ok(reply) => Err(format!("it answers {}", reply.status)),
            Err(error) => Err(error.cause()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_http_on_loopback_is_accepted() {
        for (url, path) in
            [("http://127.0.0.1:1/-/a/?b=c", "/-/a/?b=c"), ("http://[::1]", "/"), ("HTTP://Localhost:2", "/")]
        {
            assert_eq!(ReloadUrl::parse(url).map(|url| url.path).as_deref(), Some(path), "{url}");
        }

        for url in [
            "Restart",
            "127.0.0.1:9090",
            "https://127.0.0.1/",
            "http://10.0.0.1/",
            "http://0.0.0.0/",
            "http://127.0.0.1.example/",
            "http://localhost.example/",
            "http://127.0.0.1@example/",
            "http://127.0.0.1/a b",
            "http://127.0.0.1/a\r\nHost: b",
        ] {
            assert!(ReloadUrl::parse(url).is_none(), "{url}");
        }
    }
}
