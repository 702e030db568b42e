//! Builds the client of the API server. kube's default client takes no other verifier, and no password for SOCKS.

use std::sync::Arc;
use std::time::Duration;

use crypto::KeyExchange;
use futures::lock::Mutex;
use http::header::AUTHORIZATION;
use http::{Request, Response, StatusCode, Uri};
use hyper::body::Incoming;
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client as HttpClient;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connect, HttpConnector};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::client::{Body, ConfigExt as _};
use kube::{Client, Config};
use rustls::ClientConfig;
use tower::{BoxError, ServiceBuilder};
use wire::verifier::Verifier;

use super::credentials::Credentials;
use crate::error::Cause;
use crate::proxy::Proxy;
use crate::tls::{self, Trust};
use crate::user_info::UserInfo;

/// As in kubectl. The addresses of a name share this time, so a silent one does not hide the others.
const CONNECT_LIMIT: Duration = Duration::from_secs(30);
/// Go's default for a proxy without a port.
const SOCKS_PORT: u16 = 1080;

pub(super) async fn client(mut config: Config, proxy: Option<Proxy>) -> Result<Client, Cause> {
    let credentials = Credentials::take_from(&mut config.auth_info).await?;
    // The setting is only for Vault. kubectl sends a post-quantum hello too.
    let tls = tls::config(trust(&config)?, &credentials.identity(&config.auth_info)?, KeyExchange::PostQuantum)?;

    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(Some(CONNECT_LIMIT));
    let Some(Proxy { mut url }) = proxy else { return build(with_tls(tcp, tls, &config)?, &config, credentials) };

    let user = UserInfo::take_from(&mut url);
    let port = url.port_or_known_default().unwrap_or(SOCKS_PORT);
    let address: Uri = format!("{}://{}:{port}", url.scheme(), url.host_str().unwrap_or_default()).parse()?;

    if url.scheme() == "socks5h" {
        let mut socks = SocksV5::new(address, tcp);
        if let Some(user) = user {
            socks = socks.with_auth(user.name.to_string(), user.password.to_string());
        }
        return build(with_tls(socks, tls, &config)?, &config, credentials);
    }

    // As in kubectl, the cluster's TLS settings also apply to a proxy with https://.
    let mut tunnel = Tunnel::new(address, with_tls(tcp, tls.clone(), &config)?);
    if let Some(user) = user {
        tunnel = tunnel.with_auth(user.basic());
    }
    build(with_tls(tunnel, tls, &config)?, &config, credentials)
}

fn trust(config: &Config) -> Result<Trust, Cause> {
    if config.accept_invalid_certs {
        return Ok(Trust::AnyServer);
    }
    let Some(cas) = config.root_cert.clone() else { return Ok(Trust::System) };

    let verifier = Verifier::with_roots(cas.into_iter().map(Into::into).collect(), Arc::new(crypto::provider()));
    Ok(Trust::Only(verifier.map_err(|why| format!("certificate-authority: {why}"))?))
}

fn with_tls<C>(connector: C, tls: ClientConfig, config: &Config) -> Result<HttpsConnector<C>, Cause> {
    let mut builder = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
    if let Some(name) = config.tls_server_name.clone() {
        let name = name.try_into().map_err(|_| "tls-server-name is invalid")?;
        builder = builder.with_server_name_resolver(FixedServerNameResolver::new(name));
    }
    Ok(builder.enable_http1().wrap_connector(connector))
}

fn build<C>(connector: C, config: &Config, credentials: Credentials) -> Result<Client, Cause>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let http = HttpClient::builder(TokioExecutor::new()).pool_timer(TokioTimer::new()).build(connector);

    // With the lock, parallel requests wait for one run of the plugin.
    let credentials = Arc::new(Mutex::new(credentials));
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer().map_err(super::safe_error)?)
        .layer(config.extra_headers_layer().map_err(super::safe_error)?)
        .service_fn(move |request| send(request, http.clone(), Arc::clone(&credentials)));
    Ok(Client::new(service, &config.default_namespace))
}

async fn send<C>(
    mut request: Request<Body>,
    http: HttpClient<C, Body>,
    credentials: Arc<Mutex<Credentials>>,
) -> Result<Response<Incoming>, BoxError>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    let authorization = credentials.lock().await.authorization().await?;
    if let Some(value) = &authorization {
        request.headers_mut().insert(AUTHORIZATION, value.clone());
    }

    let response = http.request(request).await?;
    if let Some(sent) = authorization.filter(|_| response.status() == StatusCode::UNAUTHORIZED) {
        credentials.lock().await.on_unauthorized(&sent);
    }
    Ok(response)
}
