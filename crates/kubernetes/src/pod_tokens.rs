//! Verifies the service account tokens of pods with the API server's public keys.
//!
//! TokenReview would add a request to each delivery, and needs a ClusterRole. Every service account may read the keys.

mod keys;
mod signatures;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http_body_util::{BodyExt, Limited};
use kube::client::Body;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout};

use self::keys::{KeySet, Keys};
use delivery::ports::TokenVerifier;
use domain::problem::Problem;
use domain::proof::{ProvenPod, TokenError};
use util::causes::with_causes;

/// A key that the API server has dropped is accepted this long. That is the lifetime of a token.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);

/// Between two fetches, so that forged tokens cannot flood the API server.
const FETCH_PAUSE: Duration = Duration::from_secs(10);

/// A pod may be waiting on its connection.
const FETCH_LIMIT: Duration = Duration::from_secs(5);

/// A key has less than 1 KiB, and a rotation leaves a few.
const MAX_BYTES: usize = 256 << 10;

pub struct PodTokens {
    client: kube::Client,
    audience: Arc<str>,
    keys: watch::Sender<Result<Keys, Problem>>,
    /// Locked during a fetch, so that concurrent tokens of a new key share one.
    fetched_at: Mutex<Option<Instant>>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
}

impl PodTokens {
    pub fn new(client: kube::Client, audience: &str) -> Self {
        let keys = watch::Sender::new(Err("it has not read the API server's keys yet".into()));
        Self { client, audience: audience.into(), keys, fetched_at: Mutex::default() }
    }

    pub async fn run(&self) {
        loop {
            self.refresh().await;
            sleep(REFRESH_INTERVAL).await;
        }
    }

    /// Why no token can be verified, for `check`.
    pub async fn problem(&self) -> Option<Problem> {
        self.fetch().await.err()
    }

    /// The previous keys stay in use after an error, so that proofs work while the API server is down.
    async fn refresh(&self) {
        let mut fetched_at = self.fetched_at.lock().await;
        if fetched_at.is_some_and(|at| at.elapsed() < FETCH_PAUSE) {
            return;
        }
        *fetched_at = Some(Instant::now());
        let fetched = self.fetch().await;
        if let Err(error) = &fetched {
            tracing::debug!(%error, "cannot read the API server's signing keys");
        }
        if fetched.is_ok() || self.keys.borrow().is_err() {
            self.keys.send_modify(|keys| *keys = fetched);
        }
    }

    async fn fetch(&self) -> Result<Keys, Problem> {
        let both =
            async { tokio::try_join!(self.get("/.well-known/openid-configuration"), self.get("/openid/v1/jwks")) };
        let fetched = timeout(FETCH_LIMIT, both).await.map_err(|_| "the API server does not send its keys in time")?;
        let (Discovery { issuer }, keys): (_, KeySet) = fetched?;
        Keys::new(keys, &issuer, self.audience.clone())
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Problem> {
        let failed = |error: &(dyn std::error::Error + 'static)| {
            Problem::from(format!("cannot read {path}: {}", with_causes(error)))
        };
        let request = http::Request::get(path).body(Body::empty()).map_err(|error| failed(&error))?;
        let (head, body) = self.client.send(request).await.map_err(|error| failed(&error))?.into_parts();
        if !head.status.is_success() {
            let remedy = match head.status.as_u16() {
                403 => {
                    "bind the ClusterRole system:service-account-issuer-discovery to the controller's service account"
                }
                404 => "the API server needs Kubernetes 1.21, and an https URL in --service-account-issuer",
                _ => "look at the API server's log",
            };
            return Err(Problem::new(format!("the API server answers {} for {path}", head.status), remedy));
        }
        let body = Limited::new(body, MAX_BYTES).collect().await.map_err(|error| failed(&*error))?;
        serde_json::from_slice(&body.to_bytes()).map_err(|error| failed(&error))
    }

    fn verify_with_known_keys(&self, token: &[u8]) -> Result<ProvenPod, TokenError> {
        self.keys.borrow().as_ref().map_err(|why| TokenError::NoKeys(why.clone()))?.verify(token)
    }
}

#[async_trait]
impl TokenVerifier for PodTokens {
    async fn verify(&self, token: &[u8]) -> Result<ProvenPod, TokenError> {
        match self.verify_with_known_keys(token) {
            Err(TokenError::Signature | TokenError::NoKeys(_)) => {
                self.refresh().await;
                self.verify_with_known_keys(token)
            }
            verified => verified,
        }
    }
}

#[cfg(test)]
mod tests;
