//! Makes each request see the writes before it. A standby node answers reads itself, and may lack a recent write.

use std::cell::RefCell;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::{HeaderMap, HeaderValue, StatusCode};
use serde_json::Value;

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

        // Requests run at the same time, so the last response may have an older index.
        if let Some(index) = response.get(INDEX)
            && position(index) >= headers.get(INDEX).and_then(position)
        {
            headers.insert(INDEX, index.clone());
        }

        // A standby of OpenBao asks for a pause of a second each time. Vault Enterprise answers 412 instead, and refuses
        // this header by default.
        if status == StatusCode::TOO_MANY_REQUESTS && headers.get(INDEX).and_then(position).is_some() {
            headers.insert("x-vault-inconsistent", HeaderValue::from_static("forward-active-node"));
        }
    }
}

/// Sorts OpenBao's indexes. With PostgreSQL, one has two hexadecimal numbers around a slash. With Raft it is a decimal
/// number, which keeps its order if it is read the same way.
fn position(index: &HeaderValue) -> Option<Vec<u64>> {
    let decoded: Value = serde_json::from_slice(&BASE64_STANDARD.decode(index).ok()?).ok()?;

    decoded["value"].as_str()?.split('/').map(|number| u64::from_str_radix(number, 16).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(value: &str) -> HeaderMap {
        let index = BASE64_STANDARD.encode(format!(r#"{{"cluster":"a","value":"{value}"}}"#));

        HeaderMap::from_iter([(INDEX.parse().unwrap(), index.parse().unwrap())])
    }

    #[test]
    fn quota_of_vault_enterprise_causes_no_forwarding() {
        let last_write = LastWrite::default();
        let index = HeaderMap::from_iter([(INDEX.parse().unwrap(), "djE6YToxOjI6ZmY=".parse().unwrap())]);

        last_write.note(StatusCode::OK, &index);
        last_write.note(StatusCode::TOO_MANY_REQUESTS, &HeaderMap::new());

        assert_eq!(last_write.headers(), index);
    }

    #[test]
    fn late_response_does_not_lower_the_index() {
        for [first, highest, late] in [["98", "100", "99"], ["0/FE", "1/A", "0/FF"]] {
            let last_write = LastWrite::default();
            for value in [first, highest, late] {
                last_write.note(StatusCode::OK, &response(value));
            }

            assert_eq!(last_write.headers(), response(highest));
        }
    }

    #[test]
    fn standby_that_lags_is_asked_to_forward() {
        let last_write = LastWrite::default();
        last_write.note(StatusCode::TOO_MANY_REQUESTS, &HeaderMap::new());
        assert_eq!(last_write.headers().len(), 0);

        last_write.note(StatusCode::OK, &response("1"));
        assert_eq!(last_write.headers().len(), 1);

        last_write.note(StatusCode::TOO_MANY_REQUESTS, &HeaderMap::new());
        assert_eq!(last_write.headers()["x-vault-inconsistent"], "forward-active-node");
    }
}
