//! An HTTP client that tries the classical TLS hello if the hybrid one fails.

use std::error::Error;
use std::time::Duration;

use reqwest::header::CONTENT_TYPE;
use reqwest::{ClientBuilder, RequestBuilder, Response};
use rustls::ClientConfig;
use tower::util::MapFutureLayer;

use crate::{ClientConfigs, Handshake, Hello, Hellos, Warning, is_from_another_server};

/// As long as the controller and the init container wait before they start another connection.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);

/// Each hello has its own connections, so that none of a fallback stays in use after it.
pub struct HttpClient {
    address: String,
    hybrid: reqwest::Client,
    classical: reqwest::Client,
    /// Prints to standard error, unless a program with a log replaces it.
    pub warn: fn(&Warning),
}

impl HttpClient {
    /// `address` appears in the warning, so it must have no password.
    pub fn new(address: &str, builder: impl Fn() -> ClientBuilder, tls: &ClientConfigs) -> reqwest::Result<Self> {
        let builder_for = |hello| builder().tls_backend_preconfigured(ClientConfig::clone(tls.get(hello)));

        // Only the hybrid hello has a limit of its own. The classical one gets the rest of the request's time.
        Ok(Self {
            address: address.to_owned(),
            hybrid: builder_for(Hello::Hybrid).connector_layer(MapFutureLayer::new(limit_wait_for_answer)).build()?,
            classical: builder_for(Hello::Classical).build()?,
            warn: |warning| eprintln!("Warning: {warning}."),
        })
    }

    /// The client that `send` would try first. It has no fallback.
    pub fn current(&self) -> &reqwest::Client {
        self.for_hello(Hellos::for_address(&self.address).next())
    }

    fn for_hello(&self, hello: Hello) -> &reqwest::Client {
        match hello {
            Hello::Hybrid => &self.hybrid,
            Hello::Classical => &self.classical,
        }
    }

    /// Repeats only a request that has not reached Vault, at most twice. An error does not contain the URL.
    pub async fn send(&self, request: impl Fn(&reqwest::Client) -> RequestBuilder) -> reqwest::Result<Response> {
        let mut hellos = Hellos::for_address(&self.address);

        loop {
            let hello = hellos.next();
            let client = self.for_hello(hello);

            let handshake = Handshake::default();
            let result = handshake.record(request(client).send()).await.map_err(reqwest::Error::without_url);
            let response = match result {
                Ok(response) => response,
                Err(error) => {
                    let is_of_handshake = error.is_connect() && handshake.has_sent_hello();
                    if is_of_handshake && hellos.on_failure(hello, &innermost_cause(&error)) {
                        continue;
                    }
                    return Err(error);
                }
            };

            if is_misrouted(&response) {
                if hello == Hello::Classical {
                    return Ok(response);
                }
                hellos.on_another_server(response.status().as_u16());
                continue;
            }

            if let Some(warning) = hellos.on_success(hello) {
                (self.warn)(&warning);
            }
            return Ok(response);
        }
    }
}

fn is_misrouted(response: &Response) -> bool {
    let kind = response.headers().get(CONTENT_TYPE);
    let is_json = kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/json"));

    response.url().scheme() == "https" && is_from_another_server(response.status().as_u16(), is_json)
}

/// Ends `connecting` if its handshake hangs. The time starts with the hello, so slow DNS does not count.
async fn limit_wait_for_answer<T>(
    connecting: impl Future<Output = Result<T, Box<dyn Error + Send + Sync>>>,
) -> Result<T, Box<dyn Error + Send + Sync>> {
    let silence = async {
        Handshake::wait_for_hello().await;
        tokio::time::sleep(ANSWER_LIMIT).await;
    };

    tokio::select! {
        biased;
        result = connecting => result,
        () = silence => Err(format!("no TLS handshake within {} s", ANSWER_LIMIT.as_secs()).into()),
    }
}

/// The outer errors only say that a request failed.
fn innermost_cause(mut error: &dyn Error) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }

    error.to_string()
}
