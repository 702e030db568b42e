//! The client of the API server.
//!
//! It uses kube's layers for address and credentials with its own HTTP client. kube's default client retries by
//! itself, up to 15 times and 1,000 s apart, and logs each failed request as an error.
//!
//! Credentials must never go to another host, and requests never through a proxy that is meant for Vault.

use std::time::Duration;

use http::HeaderValue;
use http::header::USER_AGENT;
use hyper_util::client::legacy::Client as HttpClient;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
pub use kube::Client;
use kube::Config;
use kube::client::{AuthError, Body, ClientBuilder, ConfigExt};
use kube::config::InClusterError;
use tower::BoxError;
use tower::util::MapErrLayer;

use domain::problem::Problem;

/// An API server in the same network answers within milliseconds.
const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// Detects a dead connection after about 30 s. A healthy watch can be silent for a minute, so silence alone proves
/// nothing.
const KEEPALIVE_AFTER: Duration = Duration::from_secs(20);
const KEEPALIVE_EVERY: Duration = Duration::from_secs(5);
const KEEPALIVE_TRIES: u32 = 3;
/// Enough for the parallel requests of restarts and reports, which would otherwise cost a handshake each. The watch has its
/// own connection. An idle one costs some 20 KiB.
const IDLE_CONNECTIONS: usize = 32;
/// If an API server vanishes, each of its idle connections makes one request hang. Restarts read every 2 s.
const IDLE_LIMIT: Duration = Duration::from_secs(5);

/// Shown in the API server's audit log.
const AGENT: &str = concat!("kubernetes-vault/", env!("CARGO_PKG_VERSION"));

/// Cause and remedy.
const KUBECONFIG: [&str; 2] =
    ["KUBECONFIG is set but cannot be used", "correct the file, or unset KUBECONFIG inside a cluster"];
/// Cause and remedy.
const NO_CONFIG: [&str; 2] = [
    "not inside a Kubernetes cluster, and there is no usable kubeconfig",
    "set KUBECONFIG, or run this in the controller's pod",
];

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("{}; {}", KUBECONFIG[0], KUBECONFIG[1])]
    Kubeconfig(#[source] kubeconfig::Error),
    #[error("{}; {}", NO_CONFIG[0], NO_CONFIG[1])]
    NoConfig(#[source] kubeconfig::Error),
    #[error(
        "not inside a Kubernetes cluster: run as a pod whose service account token is mounted \
         (automountServiceAccountToken), or set KUBECONFIG for development"
    )]
    NotInCluster(#[source] InClusterError),
    #[error("the API server's CA or the credentials cannot be used")]
    Credentials(#[source] kubeconfig::Error),
}

impl ClientError {
    /// Cause and remedy, without the library's error.
    pub fn problem(&self) -> Problem {
        let [cause, remedy] = match self {
            Self::Kubeconfig(_) => KUBECONFIG,
            Self::NoConfig(_) => NO_CONFIG,
            Self::NotInCluster(_) | Self::Credentials(_) => return self.to_string().into(),
        };
        Problem::new(cause, remedy)
    }
}

/// A client for the cluster of `KUBECONFIG`, or else for the cluster that the pod runs in.
///
/// Sends no request. Token and CA files are read again while it runs.
pub async fn connect() -> Result<kube::Client, ClientError> {
    // kube's own inference would also use ~/.kube/config, which may name the wrong cluster.
    let mut config = if std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty()) {
        kubeconfig::load(None, None).map_err(ClientError::Kubeconfig)?.config
    } else {
        Config::incluster().map_err(ClientError::NotInCluster)?
    };
    config.headers.push((USER_AGENT, HeaderValue::from_static(AGENT)));
    build(&config).map_err(ClientError::Credentials)
}

/// A client for commands at a terminal: for the cluster of `KUBECONFIG`, the one that the pod runs in, or that of
/// `~/.kube/config`.
pub async fn connect_from_anywhere() -> Result<(kube::Client, ConfigSource), ClientError> {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    if is_set("KUBECONFIG") || is_set("KUBERNETES_SERVICE_HOST") {
        let at = if is_set("KUBECONFIG") { ConfigSource::Kubeconfig } else { ConfigSource::InCluster };
        return Ok((connect().await?, at));
    }

    let mut config = kubeconfig::load(None, None).map_err(ClientError::NoConfig)?.config;
    config.headers.push((USER_AGENT, HeaderValue::from_static(AGENT)));
    Ok((build(&config).map_err(ClientError::Credentials)?, ConfigSource::Kubeconfig))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigSource {
    /// The pod's service account.
    InCluster,
    /// The user of a kubeconfig.
    Kubeconfig,
}

fn build(config: &Config) -> Result<kube::Client, kubeconfig::Error> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT_LIMIT));
    tcp.set_keepalive(Some(KEEPALIVE_AFTER));
    tcp.set_keepalive_interval(Some(KEEPALIVE_EVERY));
    tcp.set_keepalive_retries(Some(KEEPALIVE_TRIES));

    let tls = config.rustls_https_connector_with_connector(tcp)?;
    let http: HttpClient<_, Body> = HttpClient::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_LIMIT)
        .pool_max_idle_per_host(IDLE_CONNECTIONS)
        .build(tls);
    let stack = ClientBuilder::new(http, config.default_namespace.clone())
        .with_layer(&MapErrLayer::new(BoxError::from))
        .with_layer(&config.extra_headers_layer()?);

    // The innermost layer, so that each request has the current credentials.
    Ok(match config.auth_layer()? {
        Some(credentials) => stack
            .with_layer(&credentials)
            .with_layer(&MapErrLayer::new(without_credentials))
            .with_layer(&config.base_uri_layer())
            .build(),
        None => stack.with_layer(&config.base_uri_layer()).build(),
    })
}

/// A login plugin runs again when its token expires, so the error of any request could quote its output.
fn without_credentials(error: BoxError) -> BoxError {
    match error.downcast::<AuthError>() {
        Ok(error) => kubeconfig::Error::from(*error).into(),
        Err(error) => error,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use axum::serve::ListenerExt as _;
    use tokio::sync::Barrier;

    use super::*;

    /// `main` installs the provider. In a build of the whole workspace, rustls has two and chooses none.
    fn build(config: &Config) -> Result<Client, impl std::fmt::Debug> {
        let _ = crypto::provider().install_default();
        super::build(config)
    }

    #[tokio::test]
    async fn rounds_of_parallel_reads_reuse_connections() {
        const PARALLEL: usize = 16;
        static CONNECTIONS: AtomicUsize = AtomicUsize::new(0);

        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut config = Config::new(format!("http://{}", listener.local_addr().unwrap()).parse().unwrap());
        config.root_cert = Some(Vec::new());
        let client = build(&config).unwrap();

        let whole_round = Arc::new(Barrier::new(PARALLEL));
        let router = axum::Router::new().fallback(move || async move {
            whole_round.wait().await;
        });
        let listener = listener.tap_io(|_| {
            CONNECTIONS.fetch_add(1, Ordering::Relaxed);
        });
        tokio::spawn(axum::serve(listener, router).into_future());

        for _ in 0..10 {
            let reads = (0..PARALLEL).map(|_| client.request_text(http::Request::new(Vec::new())));
            futures::future::try_join_all(reads).await.unwrap();
        }

        // A connection may return to the pool just after the next round has started.
        assert!(CONNECTIONS.load(Ordering::Relaxed) <= 2 * PARALLEL, "{CONNECTIONS:?}");
    }

    #[tokio::test]
    async fn a_client_is_built_without_asking_the_server() {
        let mut config = Config::new("https://192.0.2.1:6443".parse().unwrap());
        config.root_cert = Some(Vec::new());
        assert!(build(&config).is_ok());
    }

    #[test]
    fn outside_of_a_cluster_the_error_names_the_remedy() {
        // Tests run outside of a cluster: the variables are missing.
        let Err(error) = Config::incluster() else { return };
        let text = ClientError::NotInCluster(error).to_string();
        assert!(text.contains("KUBECONFIG") && text.contains("automountServiceAccountToken"), "{text}");
    }
}
