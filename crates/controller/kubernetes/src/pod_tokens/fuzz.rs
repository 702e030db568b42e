//! The fuzz target for the claims of a pod's token.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use super::claims::Claims;

/// A token names the same pod here as for a plain JSON parser.
#[test]
fn claims() {
    let seeds = [r#"{"aud":["kv","api"],"exp":1,"kubernetes.io":{"namespace":"shop",
        "pod":{"name":"web-0","uid":"u-1"},"serviceaccount":{"name":"web","uid":"u-2"}}}"#];
    fuzzing::bytes(&seeds, |json| {
        let claims = Claims::read(format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(json)).as_bytes()).ok()?;
        let (proven, reference) = (claims.pod()?, serde_json::from_slice::<Value>(json).ok()?);
        let bound = &reference["kubernetes.io"];
        assert_eq!(proven.pod.uid.to_string(), bound["pod"]["uid"].as_str()?);

        let (namespace, account) = (bound["namespace"].as_str()?, bound["serviceaccount"]["name"].as_str()?);
        assert_eq!(claims.user(), format!("system:serviceaccount:{namespace}:{account}"));
        Some(())
    });
}
