//! Verifies the service account tokens of pods: with the API server's published keys, and with a TokenReview if these
//! cannot decide.
//!
//! The keys come first, because a review adds a request to each delivery and needs a ClusterRole.

mod claims;
mod keys;
mod request;
mod review;

use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Once};
use std::time::Duration;

use async_trait::async_trait;
use kube::client::Body;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, timeout};

use self::claims::Claims;
use self::keys::{KeySet, Keys};
use self::request::RequestError;
use self::review::Reviews;
use delivery::ports::TokenVerifier;
use domain::problem::Problem;
use domain::proof::{ProvenPod, TokenError};
use util::log_limit::LogLimit;

/// A key that the API server has dropped is accepted this long. That is the lifetime of a token.
const REFRESH_INTERVAL: Duration = Duration::from_secs(600);

/// Between two fetches, so that forged tokens cannot flood the API server.
const FETCH_PAUSE: Duration = Duration::from_secs(10);

/// A pod may be waiting on its connection.
const FETCH_LIMIT: Duration = Duration::from_secs(5);

pub struct PodTokens {
    client: kube::Client,
    audience: Arc<str>,
    keys: watch::Sender<Result<Keys, Problem>>,
    /// Locked during a fetch, so that concurrent tokens of a new key share one.
    fetched_at: Mutex<Option<Instant>>,
    reviews: Reviews,
    first_review: Once,
    log_limit: LogLimit,
}

/// How a valid token was verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VerifiedBy {
    PublishedKeys,
    /// With the reason why the published keys could not decide.
    TokenReview(Problem),
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
}

impl PodTokens {
    pub fn new(client: kube::Client, audience: &str) -> Self {
        let keys = watch::Sender::new(Err("it has not read the API server's keys yet".into()));
        let reviews = Reviews::new(client.clone(), audience.into());
        Self {
            client,
            audience: audience.into(),
            keys,
            fetched_at: Mutex::default(),
            reviews,
            first_review: Once::new(),
            log_limit: LogLimit::default(),
        }
    }

    pub async fn run(&self) {
        loop {
            self.refresh().await;
            sleep(REFRESH_INTERVAL).await;
        }
    }

    /// Why the published keys cannot be read. Only [`try_token`] shows whether tokens can be verified.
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
        match fetched {
            Err(error) if self.keys.borrow().is_ok() => {
                if let Some(omitted) = self.log_limit.admit("keys") {
                    tracing::warn!(
                        omitted,
                        "cannot read the API server's keys, so the previous ones stay in use: {error}"
                    );
                }
            }
            // Without any keys, the error is reported with each token that no review can verify.
            _ => self.keys.send_modify(|keys| *keys = fetched),
        }
    }

    async fn fetch(&self) -> Result<Keys, Problem> {
        let both = async { tokio::join!(self.get("/.well-known/openid-configuration"), self.get("/openid/v1/jwks")) };
        let (discovery, keys) =
            timeout(FETCH_LIMIT, both).await.map_err(|_| "the API server does not send its keys in time")?;
        let (Discovery { issuer }, keys): (_, KeySet) = (discovery?, keys?);
        Ok(Keys::new(keys, &issuer, self.audience.clone()))
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, Problem> {
        request::send(&self.client, http::Request::get(path), Body::empty()).await.map_err(|error| match error {
            RequestError::Other(cause) => format!("cannot read {path}: {cause}").into(),
            RequestError::Status(status) => {
                let remedy = match status.as_u16() {
                    403 => {
                        "bind the ClusterRole system:service-account-issuer-discovery to the controller's service account"
                    }
                    404 => "give the API server an https URL in --service-account-issuer",
                    _ => "check the API server's log",
                };
                Problem::new(format!("the API server answers {status} for {path}"), remedy)
            }
        })
    }

    fn verify_with_known_keys(&self, token: &[u8]) -> Result<(), TokenError> {
        self.keys.borrow().as_ref().map_err(|why| TokenError::Unverifiable(why.clone()))?.verify(token)
    }

    /// Whether the API server has issued `token` for our audience, and so vouches for its `claims`.
    async fn authenticate(&self, token: &[u8], claims: &Claims, from: IpAddr) -> Result<VerifiedBy, TokenError> {
        // Checked first, because it costs no review and the error names the right audience.
        if !claims.audiences().contains(&self.audience) {
            return Err(TokenError::Audience(self.audience.clone()));
        }

        let mut verified = self.verify_with_known_keys(token);
        if matches!(verified, Err(TokenError::Unverifiable(_))) {
            self.refresh().await;
            verified = self.verify_with_known_keys(token);
        }

        let Err(TokenError::Unverifiable(undecided)) = verified else {
            return verified.map(|()| VerifiedBy::PublishedKeys);
        };
        match self.reviews.verify(token, claims, from).await {
            Ok(()) => Ok(VerifiedBy::TokenReview(undecided)),
            Err(TokenError::Unverifiable(no_review)) => Err(TokenError::Unverifiable(combined(&undecided, &no_review))),
            Err(wrong) => Err(wrong),
        }
    }
}

/// Why neither way can verify a token.
fn combined(keys: &Problem, review: &Problem) -> Problem {
    let remedies: Vec<&str> = review.remedy().into_iter().chain(keys.remedy()).collect();
    let cause = format!("{}, and {}", keys.cause(), review.cause());
    if remedies.is_empty() { cause.into() } else { Problem::new(cause, remedies.join("; or ")) }
}

#[async_trait]
impl TokenVerifier for PodTokens {
    async fn verify(&self, token: &[u8], from: IpAddr) -> Result<ProvenPod, TokenError> {
        let token = token.trim_ascii();
        let claims = Claims::read(token)?;
        let pod = claims.pod().ok_or(TokenError::Unreadable)?;

        if let VerifiedBy::TokenReview(why) = self.authenticate(token, &claims, from).await? {
            let cause = why.cause();
            self.first_review.call_once(|| tracing::info!("a pod's token was verified with a TokenReview: {cause}"));
        }

        Ok(pod)
    }
}

/// Whether `token` has the form of a service account token with an audience, as [`try_token`] needs it.
pub fn is_service_account_token(token: &[u8]) -> bool {
    Claims::read(token.trim_ascii()).is_ok()
}

/// Verifies a real token like that of a pod, for `check`. It may have any audience, and need not be bound to a pod.
pub async fn try_token(client: kube::Client, token: &[u8]) -> Result<VerifiedBy, Problem> {
    let token = token.trim_ascii();
    let verified = async {
        let claims = Claims::read(token)?;
        let audience = claims.audiences().first().ok_or(TokenError::Unreadable)?;
        PodTokens::new(client, audience).authenticate(token, &claims, Ipv4Addr::LOCALHOST.into()).await
    };
    verified.await.map_err(|error| error.problem())
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
