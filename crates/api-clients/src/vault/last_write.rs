//! Makes each request see the writes before it. A standby node answers reads itself, and may lack a recent write.

use std::cell::RefCell;

use http::{HeaderMap, HeaderValue, StatusCode};

const INDEX: &str = "x-vault-index";

/// The headers for the next request.
#[derive(Default)]
pub(super) struct LastWrite(RefCell<HeaderMap>);

impl LastWrite {
    pub(super) fn headers(&self) -> HeaderMap {
        self.0.borrow().clone()
    }

    pub(super) fn note(&self, status: StatusCode, response: &HeaderMap) {
        let mut headers = self.0.borrow_mut();
        if let Some(index) = response.get(INDEX) {
            headers.insert(INDEX, index.clone());
        }

        // A standby of OpenBao asks for a pause of a second each time. Vault Enterprise answers 412 instead, and forwards
        // only with a setting.
        if status == StatusCode::TOO_MANY_REQUESTS && headers.contains_key(INDEX) {
            headers.insert("x-vault-inconsistent", HeaderValue::from_static("forward-active-node"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_that_lags_is_asked_to_forward() {
        let last_write = LastWrite::default();
        last_write.note(StatusCode::TOO_MANY_REQUESTS, &HeaderMap::new());
        assert_eq!(last_write.headers().len(), 0);

        last_write.note(StatusCode::OK, &HeaderMap::from_iter([(INDEX.parse().unwrap(), HeaderValue::from(1))]));
        assert_eq!(last_write.headers().len(), 1);

        last_write.note(StatusCode::TOO_MANY_REQUESTS, &HeaderMap::new());
        assert_eq!(last_write.headers()["x-vault-inconsistent"], "forward-active-node");
    }
}
