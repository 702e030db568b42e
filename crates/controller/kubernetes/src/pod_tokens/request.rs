//! One request to the API server, with a JSON answer of limited size.
//!
//! Not kube's typed requests: they log a body that they cannot parse, and that of a TokenReview contains the token.

use http::{StatusCode, request};
use http_body_util::{BodyExt, Limited};
use kube::client::Body;
use serde::de::DeserializeOwned;

use util::causes::with_causes;

/// A key has less than 1 KiB, and a rotation leaves a few. A TokenReview has little more than its token.
const MAX_BYTES: usize = 256 << 10;

pub(super) enum RequestError {
    Status(StatusCode),
    Other(String),
}

pub(super) async fn send<T: DeserializeOwned>(
    client: &kube::Client,
    request: request::Builder,
    body: Body,
) -> Result<T, RequestError> {
    let failed = |error: &(dyn std::error::Error + 'static)| RequestError::Other(with_causes(error));
    let request = request.body(body).map_err(|error| failed(&error))?;
    let (head, body) = client.send(request).await.map_err(|error| failed(&error))?.into_parts();
    if !head.status.is_success() {
        return Err(RequestError::Status(head.status));
    }

    let body = Limited::new(body, MAX_BYTES).collect().await.map_err(|error| failed(&*error))?;
    serde_json::from_slice(&body.to_bytes()).map_err(|error| failed(&error))
}
