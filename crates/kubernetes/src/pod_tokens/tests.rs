//! tests/component/proofs.rs compares tokens with the real API server's TokenReview.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P384_SHA384_FIXED_SIGNING as P384, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

use super::*;
use crate::fake_api::{Answer, FakeApi};

fn base64(bytes: impl AsRef<[u8]>) -> String {
    let padded = json!(k8s_openapi::ByteString(bytes.as_ref().to_vec()));
    padded.as_str().unwrap().replace('+', "-").replace('/', "_").replace('=', "")
}

/// One answer for both of the API server's documents, and a token that the key in it has signed.
fn key_and_token() -> (Value, String) {
    let random = SystemRandom::new();
    let key = EcdsaKeyPair::generate_pkcs8(&P384, &random).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(&P384, key.as_ref(), &random).unwrap();
    let (x, y) = key.public_key().as_ref()[1..].split_at(48);
    let keys =
        [json!({"kid": "b", "alg": "ES512"}), json!({"kid": "a", "alg": "ES384", "x": base64(x), "y": base64(y)})];
    let object = json!({"name": "web", "uid": "1"});
    let claims = json!({
        "iss": "i", "aud": ["kv"], "nbf": 1, "exp": u32::MAX,
        "kubernetes.io": {"namespace": "shop", "pod": object, "serviceaccount": object},
    });
    let signed = format!("{}.{}", base64(r#"{"alg":"ES384","kid":"a"}"#), base64(claims.to_string()));
    let signature = base64(key.sign(&random, signed.as_bytes()).unwrap());
    (json!({"issuer": "i", "keys": keys}), format!("{signed}.{signature}"))
}

#[tokio::test(start_paused = true)]
async fn damaged_tokens_fail_and_cause_one_fetch() {
    let (keys, token) = key_and_token();
    let api = FakeApi::new([], Answer::Json(200, keys));
    let tokens = PodTokens::new(api.client(), "kv");
    assert_eq!(tokens.verify(token.as_bytes()).await.unwrap().pod.to_string(), "shop/web");
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..200 {
        let mut damaged = token.clone().into_bytes();
        let at = random.random_range(0..damaged.len());
        assert!(tokens.verify(&damaged[..at]).await.is_err());
        damaged[at] ^= random.random_range(1..=u8::MAX);
        assert!(tokens.verify(&damaged).await.is_err());
    }
    assert_eq!(api.requests().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn known_keys_outlast_a_failed_fetch() {
    let (keys, token) = key_and_token();
    let api = FakeApi::new(vec![Answer::Json(200, keys); 2], Answer::Never);
    let tokens = PodTokens::new(api.client(), "kv");
    assert!(timeout(2 * REFRESH_INTERVAL, tokens.run()).await.is_err());
    assert!(api.requests().len() > 2 && tokens.verify(token.as_bytes()).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn missing_keys_name_the_remedy() {
    for (answer, remedy) in [
        (Answer::Json(404, json!({})), "--service-account-issuer"),
        (Answer::Json(403, json!({})), "system:service-account-issuer-discovery"),
        (Answer::Json(200, json!({"issuer": "i", "keys": [{"kid": "a", "alg": "ES512"}]})), "P-384"),
    ] {
        let verified = PodTokens::new(FakeApi::new([], answer).client(), "kv").verify(b"any").await;
        assert!(matches!(&verified, Err(TokenError::NoKeys(why)) if why.to_string().contains(remedy)), "{verified:?}");
    }
}
