//! Sends any request to the API server.

use http::Method;
use serde_json::Value;

use super::{Cluster, ONE_POD_LIMIT};
use crate::document::{self, Response};
use crate::request::{self, Limits, RequestError};

impl Cluster {
    /// The body of a `PATCH` is a merge patch.
    pub async fn request(&self, method: Method, path: &str, body: &Value) -> Result<Response, RequestError> {
        let body = document::text(body);
        let start = async || self.start(method.clone(), path, &body).await;

        Ok(request::send(Limits::time(ONE_POD_LIMIT), start).await?.into())
    }
}
