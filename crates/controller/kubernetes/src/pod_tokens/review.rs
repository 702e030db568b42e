//! Asks the API server whether a token is valid, with a TokenReview.
//!
//! Any client can invent tokens that need a review. It must not flood the API server, or take the reviews of others.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use http::header::CONTENT_TYPE;
use hyper::body::Bytes;
use k8s_openapi::api::authentication::v1::TokenReviewStatus;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use zeroize::Zeroizing;

use super::claims::Claims;
use super::request::{self, RequestError};
use delivery::calls::MAX_REPORT_CHECKS;
use domain::limits::{Bucket, Rate};
use domain::problem::Problem;
use domain::proof::TokenError;

/// For each address. A pod needs one review for each connection, and a busy one is dialled twice a second.
const RATE: Rate = Rate::per_second(2);

/// Addresses whose bucket is not full. One review leaves it so for half a second.
const MAX_ADDRESSES: usize = 4_096;

/// Each is a connection to the API server, and takes milliseconds. Reports leave 32 for calls and pushes.
const MAX_AT_ONCE: usize = MAX_REPORT_CHECKS + 32;

/// A pod waits on its connection.
const REVIEW_LIMIT: Duration = Duration::from_secs(5);

/// After a 403, so that a controller without the permission does not ask for each pod.
const FORBIDDEN_PAUSE: Duration = Duration::from_secs(10);

/// Of the API server's reason for a rejection.
const REASON_CHARS: usize = 200;

const PATH: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
const POD_NAME: &str = "authentication.kubernetes.io/pod-name";
const POD_UID: &str = "authentication.kubernetes.io/pod-uid";

pub(super) struct Reviews {
    client: kube::Client,
    audience: Arc<str>,
    at_once: Semaphore,
    /// Buckets count milliseconds from here.
    epoch: Instant,
    buckets: Mutex<HashMap<IpAddr, Bucket>>,
    forbidden_at: Mutex<Option<Instant>>,
}

/// No `Debug`, unlike the library's type: it has the token.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Review<'a> {
    api_version: &'a str,
    kind: &'a str,
    spec: Spec<'a>,
}

#[derive(Serialize)]
struct Spec<'a> {
    token: &'a str,
    audiences: [&'a str; 1],
}

#[derive(Deserialize)]
struct Reviewed {
    status: TokenReviewStatus,
}

impl Reviews {
    pub(super) fn new(client: kube::Client, audience: Arc<str>) -> Self {
        Self {
            client,
            audience,
            at_once: Semaphore::new(MAX_AT_ONCE),
            epoch: Instant::now(),
            buckets: Mutex::default(),
            forbidden_at: Mutex::default(),
        }
    }

    /// Whether the API server confirms the `claims` of `token`. [`TokenError::Unverifiable`] if there is no review.
    pub(super) async fn verify(&self, token: &[u8], claims: &Claims, from: IpAddr) -> Result<(), TokenError> {
        let token = str::from_utf8(token).map_err(|_| TokenError::Unreadable)?;
        let status = self.request(token, from).await.map_err(TokenError::Unverifiable)?;
        if status.authenticated != Some(true) {
            return Err(TokenError::Rejected(reason(status.error, token)));
        }

        // An authenticator that ignores audiences leaves ours out.
        if !status.audiences.iter().flatten().any(|audience| **audience == *self.audience) {
            return Err(TokenError::Audience(self.audience.clone()));
        }

        // The API server also accepts tokens of other issuers, such as an OIDC provider, whose claims may say anything.
        let user = status.user.unwrap_or_default();
        let has =
            |key, value: &str| user.extra.as_ref().and_then(|extra| extra.get(key)).is_some_and(|v| *v == [value]);
        let is_pod = claims.pod().is_none_or(|own| has(POD_NAME, &own.pod.name) && has(POD_UID, own.pod.uid.as_str()));
        if is_pod && user.username == Some(claims.user()) { Ok(()) } else { Err(TokenError::Unreadable) }
    }

    async fn request(&self, token: &str, from: IpAddr) -> Result<TokenReviewStatus, Problem> {
        if self.forbidden_at.lock().is_some_and(|at| at.elapsed() < FORBIDDEN_PAUSE) {
            return Err(forbidden());
        }
        if !self.allows(from) {
            return Err(format!("too many tokens from {from} need a TokenReview").into());
        }

        let spec = Spec { token, audiences: [&self.audience] };
        let body = serde_json::to_vec(&Review { api_version: "authentication.k8s.io/v1", kind: "TokenReview", spec });
        let body = Bytes::from_owner(Zeroizing::new(body.expect("strings can be serialised")));
        let review = async {
            let _permit = self.at_once.acquire().await;
            let post = http::Request::post(PATH).header(CONTENT_TYPE, "application/json");
            request::send(&self.client, post, body.into()).await
        };

        match timeout(REVIEW_LIMIT, review).await {
            Ok(Ok(Reviewed { status })) => Ok(status),
            Ok(Err(RequestError::Status(StatusCode::FORBIDDEN))) => {
                *self.forbidden_at.lock() = Some(Instant::now());
                Err(forbidden())
            }
            Ok(Err(RequestError::Status(status))) => {
                Err(format!("the API server answers {status} to a TokenReview").into())
            }
            Ok(Err(RequestError::Other(cause))) => Err(format!("the TokenReview failed: {cause}").into()),
            Err(_) => Err("the API server does not answer a TokenReview in time".into()),
        }
    }

    fn allows(&self, from: IpAddr) -> bool {
        let now = u64::try_from(self.epoch.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut buckets = self.buckets.lock();
        if buckets.len() >= MAX_ADDRESSES {
            buckets.retain(|_, bucket| !bucket.is_full(now));
        }

        let has_room = buckets.len() < MAX_ADDRESSES || buckets.contains_key(&from);
        has_room && buckets.entry(from).or_insert_with(|| Bucket::new(RATE, now)).take(now).is_ok()
    }
}

fn forbidden() -> Problem {
    Problem::new(
        "the controller may not create TokenReviews",
        "grant it with the chart value rbac.tokenReview, or with `manifests --token-review`",
    )
}

/// The reason may come from a webhook, so it is left out if it quotes the token.
fn reason(error: Option<String>, token: &str) -> Arc<str> {
    let quotes_token = |error: &str| token.split('.').any(|part| !part.is_empty() && error.contains(part));
    let error = error.filter(|error| !quotes_token(error)).unwrap_or_else(|| "not authenticated".to_owned());
    error.chars().filter(|c| !c.is_control()).take(REASON_CHARS).collect::<String>().into()
}
