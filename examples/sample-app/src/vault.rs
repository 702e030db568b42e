//! The requests to Vault: unwrap a secret_id, log in, read a secret, and renew the token.
//!
//! Redirects are not followed, because they would send the token to another host. Errors never contain a token.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Error, Result, anyhow, ensure};
use crypto::KeyExchange;
use reqwest::StatusCode;
use reqwest::header::HeaderValue;
use reqwest::redirect::Policy;
use rustify::errors::ClientError as HttpError;
use rustls::client::WebPkiServerVerifier;
use rustls::{ClientConfig, RootCertStore};
use serde::Deserialize;
use serde_json::{Map, Value};
use url::{Position, Url};
use vaultrs::api::{AuthInfo, EndpointMiddleware};
use vaultrs::auth::approle;
use vaultrs::client::{Client as _, VaultClient, VaultClientSettingsBuilder};
use vaultrs::error::ClientError;
use vaultrs::sys::wrapping;
use vaultrs::{kv1, kv2};

use crate::secret::Secret;

const CONNECT_LIMIT: Duration = Duration::from_secs(5);
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
const RENEWAL_RETRY: Duration = Duration::from_secs(60);

pub(crate) struct Vault {
    client: VaultClient,
    /// Names the setting for the key exchange, if it may help.
    handshake_hint: &'static str,
}

#[derive(Deserialize)]
struct SecretId {
    secret_id: Secret,
}

impl Vault {
    /// A client for the Vault at `address`. Only `bundle` verifies Vault, or the public roots if there is none.
    pub(crate) fn new(
        address: &str,
        namespace: Option<&str>,
        bundle: Option<&[u8]>,
        key_exchange: KeyExchange,
    ) -> Result<Self> {
        let url = Url::parse(address).with_context(|| format!("{address} is not a URL"))?;

        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_loopback = host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());

        // `VaultClient::new` would also trust the system's roots, and follow redirects.
        let mut builder = reqwest::Client::builder()
            .tls_backend_preconfigured(tls(bundle, key_exchange)?)
            .redirect(Policy::none())
            .connect_timeout(CONNECT_LIMIT)
            .timeout(REQUEST_LIMIT)
            .user_agent(concat!("kubernetes-vault-sample-app/", env!("CARGO_PKG_VERSION")));
        // reqwest would send the token for an agent on loopback to HTTP_PROXY.
        if is_loopback {
            builder = builder.no_proxy();
        }
        let http = builder.build().context("cannot set up the HTTP client")?;

        let settings = VaultClientSettingsBuilder::default().address(&url).token("").build()?;
        let middle = EndpointMiddleware {
            token: String::new(),
            // vaultrs puts this before the path. An address behind a reverse proxy may have a path of its own.
            version: format!("{}/v1", url.path().trim_end_matches('/')),
            wrap: None,
            namespace: namespace.map(|name| header("the namespace", name)).transpose()?,
        };
        let http = rustify::clients::reqwest::Client::new(&url[..Position::BeforePath], http);
        let handshake_hint = key_exchange.hint(url.scheme() == "https");
        Ok(Self { client: VaultClient { http, middle, settings }, handshake_hint })
    }

    /// Sends this token with all further requests.
    pub(crate) fn use_token(&mut self, token: &Secret) -> Result<()> {
        self.client.set_token(&header("the token", token.expose())?);
        Ok(())
    }

    /// Unwraps a secret_id, after a check of the creation path. An attacker could have unwrapped the token and
    /// wrapped other data, but cannot forge the path.
    pub(crate) async fn unwrap_secret_id(&mut self, mount: &str, wrapping: &Secret) -> Result<Secret> {
        self.use_token(wrapping)?;

        let created = wrapping::lookup(&self.client, wrapping.expose())
            .await
            .map_err(|error| explain(error, self.handshake_hint))
            .context("the wrapping token cannot be looked up; it is valid for one use, and only within its TTL")?;
        ensure!(
            is_creation_path(&created.creation_path, mount, self.client.middle.namespace.as_deref()),
            "the wrapping token was made at {}, not at auth/{mount}/role/<role>/secret-id: an attacker may have \
             replaced the secret_id",
            created.creation_path
        );

        let found: SecretId = wrapping::unwrap(&self.client, None)
            .await
            .map_err(|error| explain(error, self.handshake_hint))
            .context("the secret_id cannot be unwrapped")?;
        Ok(found.secret_id)
    }

    /// Logs in, and sends the new token with all further requests.
    pub(crate) async fn log_in(&mut self, mount: &str, role_id: &str, secret_id: &Secret) -> Result<AuthInfo> {
        self.client.set_token("");

        let login = approle::login(&self.client, mount, role_id, secret_id.expose())
            .await
            .map_err(|error| explain(error, self.handshake_hint));
        let login = login.with_context(|| {
            format!(
                "cannot log in at auth/{mount}/login; a secret_id is valid for one use unless its role says otherwise"
            )
        })?;
        self.client.set_token(&login.client_token);
        Ok(login)
    }

    /// Reads a secret from version 2 of the KV store if the path has `/data/`, otherwise from version 1.
    pub(crate) async fn read(&self, path: &str) -> Result<Map<String, Value>> {
        let secret = if let Some((mount, name)) = path.split_once("/data/") {
            kv2::read(&self.client, mount, name).await
        } else {
            let (mount, name) = path.split_once('/').unwrap_or((path, ""));
            kv1::get(&self.client, mount, name).await
        };
        secret
            .map_err(|error| explain(error, self.handshake_hint))
            .with_context(|| format!("cannot read {path}; does the AppRole's policy allow it, and does it exist?"))
    }

    /// Renews the token at once, because the file does not tell how old it is, and then at half of each lease.
    pub(crate) async fn keep_token(&self) -> ! {
        loop {
            let pause = match self.renew().await {
                Ok(renewed) => Duration::from_secs((renewed.lease_duration / 2).max(1)),
                Err(error) => {
                    eprintln!("sample-app: cannot renew the token; if it has expired, delete this pod: {error:#}");
                    RENEWAL_RETRY
                }
            };
            tokio::time::sleep(pause).await;
        }
    }

    async fn renew(&self) -> Result<AuthInfo> {
        self.client.renew(None).await.map_err(|error| explain(error, self.handshake_hint))
    }
}

/// vaultrs panics if a header cannot hold a value.
fn header(name: &str, value: &str) -> Result<String> {
    ensure!(HeaderValue::from_str(value).is_ok(), "{name} contains characters that are not valid in an HTTP header");
    Ok(value.to_owned())
}

/// Adds the status and Vault's own words, which the text of vaultrs's error lacks, and omits quoted responses.
fn explain(error: ClientError, handshake_hint: &str) -> Error {
    let refused = |code: u16, errors: &[String]| {
        let status = StatusCode::from_u16(code).map_or_else(|_| code.to_string(), |status| status.to_string());
        anyhow!("Vault answers {status}{}", describe(errors))
    };

    match error {
        ClientError::APIError { code, errors } => refused(code, &errors),
        ClientError::RestClientError { source } => match source {
            HttpError::ServerResponseError { code, content }
                if crypto::is_misrouted(code, content.as_deref().unwrap_or_default().as_bytes()) =>
            {
                anyhow!("a proxy answers {code}, and not Vault{handshake_hint}")
            }
            HttpError::ServerResponseError { code, .. } => refused(code, &[]),
            HttpError::RequestError { source, .. }
                if source.downcast_ref().is_some_and(crypto::request_error::may_be_handshake) =>
            {
                source.context(format!("Vault cannot be reached{handshake_hint}"))
            }
            HttpError::RequestError { source, .. } => source.context("Vault cannot be reached"),
            HttpError::ResponseError { source } => source.context("Vault's response is incomplete"),
            // Without the parser's error, which could quote a value.
            _ => anyhow!("Vault's answer is not in the expected form"),
        },
        _ => anyhow!("Vault's answer is not in the expected form"),
    }
}

fn describe(errors: &[String]) -> String {
    // Vault's errors may have several lines and bullets.
    let text: Vec<&str> = errors.iter().flat_map(|error| error.split_whitespace()).collect();
    if text.is_empty() { String::new() } else { format!(": {}", text.join(" ")) }
}

/// Whether `path` is `auth/<mount>/role/<role>/secret-id`. Vault may put the namespace in front of it.
fn is_creation_path(path: &str, mount: &str, namespace: Option<&str>) -> bool {
    let namespace = namespace.map(|name| name.trim_matches('/')).filter(|name| !name.is_empty());
    let path = match namespace.and_then(|name| path.strip_prefix(name)?.strip_prefix('/')) {
        Some(inner) => inner,
        None => path,
    };

    path.strip_prefix("auth/")
        .and_then(|rest| rest.strip_prefix(mount))
        .and_then(|rest| rest.strip_prefix("/role/"))
        .and_then(|rest| rest.strip_suffix("/secret-id"))
        .is_some_and(|role| !matches!(role, "" | "." | "..") && !role.contains('/'))
}

fn tls(bundle: Option<&[u8]>, key_exchange: KeyExchange) -> Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    match bundle {
        None => roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned()),
        Some(pem) => {
            let found =
                wire::verifier::certificates(pem).map_err(|why| anyhow::anyhow!("the CA bundle is invalid: {why}"))?;
            let (added, _) = roots.add_parsable_certificates(found);
            ensure!(added > 0, "there is no usable certificate in the CA bundle");
        }
    }

    let provider = Arc::new(crypto::provider());
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build()?;
    key_exchange.client_config(verifier, None).context("TLS cannot be set up")
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use serde_json::json;

    use super::*;

    #[test]
    fn only_secret_ids_of_the_mount_are_accepted() {
        for path in ["auth/approle/role/sample/secret-id", "team/auth/approle/role/sample/secret-id"] {
            assert!(is_creation_path(path, "approle", Some("team/")), "{path}");
        }

        assert!(is_creation_path("auth/a/b/role/sample/secret-id", "a/b", None));
        for path in [
            "sys/wrapping/wrap",
            "cubbyhole/response",
            "auth/other/role/sample/secret-id",
            "auth/approle/role/secret-id",
            "auth/approle/role//secret-id",
            "auth/approle/role/a/b/secret-id",
            "auth/approle/role/../secret-id",
            "auth/approle/role/sample/secret-id/x",
            "team/auth/approle/role/sample/secret-id",
        ] {
            assert!(!is_creation_path(path, "approle", None), "{path}");
        }
    }

    /// Answers one request with this response. Returns the address and the request.
    fn server(response: &'static str) -> (String, std::thread::JoinHandle<String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}/proxy/", listener.local_addr().unwrap());

        let request = std::thread::spawn(move || {
            let (mut connection, _) = listener.accept().unwrap();
            let mut request = vec![0; 4096];
            let length = connection.read(&mut request).unwrap();
            connection.write_all(format!("HTTP/1.1 {response}").as_bytes()).unwrap();
            String::from_utf8_lossy(&request[..length]).to_lowercase()
        });
        (address, request)
    }

    async fn read(response: &'static str, path: &str) -> (Result<Map<String, Value>>, String) {
        let (address, request) = server(response);
        let mut vault = Vault::new(&address, Some("team"), None, KeyExchange::default()).unwrap();
        vault.use_token(&Secret::from("hvs.canary".to_owned())).unwrap();
        (vault.read(path).await, request.join().unwrap())
    }

    #[tokio::test]
    async fn both_versions_of_the_kv_store_are_read() {
        let expected = json!({"message": "hello"}).as_object().cloned().unwrap();
        let response = concat!(
            "200 OK\r\nconnection: close\r\n\r\n",
            r#"{"request_id": "", "lease_id": "", "renewable": false, "lease_duration": 0, "data": {"#,
            r#""data": {"message": "hello"}, "metadata": {"created_time": "", "custom_metadata": null, "#,
            r#""deletion_time": "", "destroyed": false, "version": 1}}}"#
        );
        let (secret, request) = read(response, "a/b/data/sample").await;
        assert_eq!(secret.unwrap(), expected);

        for expected in ["get /proxy/v1/a/b/data/sample", "x-vault-namespace: team", "x-vault-token: hvs.canary"] {
            assert!(request.contains(expected), "{expected} in {request}");
        }

        let response = concat!(
            "200 OK\r\nconnection: close\r\n\r\n",
            r#"{"request_id": "", "lease_id": "", "renewable": false, "lease_duration": 0, "data": {"message": "hello"}}"#
        );
        let (secret, request) = read(response, "kv/team/sample").await;
        assert_eq!(secret.unwrap(), expected);
        assert!(request.contains("get /proxy/v1/kv/team/sample"), "{request}");
    }

    #[tokio::test]
    async fn errors_have_the_status_and_the_words_of_vault_but_no_data() {
        for (response, expected) in [
            ("403 \r\n\r\n{\"errors\": [\"permission denied\"]}", "Vault answers 403 Forbidden: permission denied"),
            ("502 \r\n\r\n<html>", "Vault answers 502 Bad Gateway"),
            ("307 \r\nlocation: http://127.0.0.1:1/\r\n\r\n", "Vault answers 307 Temporary Redirect"),
            ("200 \r\n\r\n{\"data\": \"canary\"}", "not in the expected form"),
        ] {
            let error = format!("{:#}", read(response, "secret/data/sample").await.0.unwrap_err());
            assert!(error.contains(expected) && !error.contains("canary"), "{error}");
        }
    }

    #[test]
    fn values_that_no_header_can_hold_are_errors() {
        let mut vault = Vault::new("http://vault:8200", None, None, KeyExchange::default()).unwrap();
        assert!(vault.use_token(&Secret::from("hvs.\n".to_owned())).is_err());
        assert!(Vault::new("http://vault:8200", Some("a\nb"), None, KeyExchange::default()).is_err());
        assert!(Vault::new("vault", None, None, KeyExchange::default()).is_err());
    }

    #[test]
    fn vault_errors_are_printed_on_one_line() {
        assert_eq!(
            describe(&["1 error occurred:\n\t* permission denied\n\n".to_owned()]),
            ": 1 error occurred: * permission denied"
        );
        assert_eq!(describe(&[]), "");
    }

    #[test]
    fn bundle_without_certificate_is_rejected() {
        assert!(tls(Some(b""), KeyExchange::default()).is_err());
        assert!(
            tls(Some(b"-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n"), KeyExchange::default()).is_err()
        );
        assert!(tls(None, KeyExchange::default()).is_ok());
    }
}
