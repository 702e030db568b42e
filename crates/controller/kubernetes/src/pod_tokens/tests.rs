//! tests/component/proofs.rs compares tokens with the real API server's TokenReview.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P384_SHA384_FIXED_SIGNING as P384, EcdsaKeyPair, KeyPair};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::*;
use crate::test_support::fake_api::{Answer, FakeApi};

fn base64(bytes: impl AsRef<[u8]>) -> String {
    let padded = json!(k8s_openapi::ByteString(bytes.as_ref().to_vec()));
    padded.as_str().unwrap().replace('+', "-").replace('/', "_").replace('=', "")
}

const POD: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));

/// One answer for both of the API server's documents, and a token that the key in it has signed.
fn key_and_token(change: impl FnOnce(&mut Value, &mut Value)) -> (Answer, String) {
    let random = SystemRandom::new();
    let key = EcdsaKeyPair::generate_pkcs8(&P384, &random).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(&P384, key.as_ref()).unwrap();
    let (x, y) = key.public_key().as_ref()[1..].split_at(48);
    let keys =
        [json!({"kid": "b", "alg": "ES512"}), json!({"kid": "a", "alg": "ES384", "x": base64(x), "y": base64(y)})];
    let mut header = json!({"alg": "ES384", "kid": "a"});

    let mut claims = json!({
        "iss": "i", "aud": ["kv"], "nbf": 1, "exp": u32::MAX,
        "kubernetes.io": {
            "namespace": "shop", "pod": {"name": "web", "uid": "1"}, "serviceaccount": {"name": "app", "uid": "2"},
        },
    });
    change(&mut header, &mut claims);

    let signed = format!("{}.{}", base64(header.to_string()), base64(claims.to_string()));
    let signature = base64(key.sign(&random, signed.as_bytes()).unwrap());
    (Answer::Json(200, json!({"issuer": "i", "keys": keys})), format!("{signed}.{signature}"))
}

fn of_unknown_key() -> (Answer, String) {
    key_and_token(|header, _| header["kid"] = json!("unknown"))
}

/// A TokenReview that confirms the token of [`key_and_token`], with a `change` to its status.
fn review(change: impl FnOnce(&mut Value)) -> Answer {
    let extra =
        json!({"authentication.kubernetes.io/pod-name": ["web"], "authentication.kubernetes.io/pod-uid": ["1"]});
    let user = json!({"username": "system:serviceaccount:shop:app", "extra": extra});
    let mut status = json!({"authenticated": true, "audiences": ["kv"], "user": user});
    change(&mut status);
    Answer::Json(201, json!({"status": status}))
}

/// The API server answers `keys` to one fetch, and `reviews` to all later requests.
fn verifier(keys: Answer, reviews: Answer) -> (Arc<FakeApi>, PodTokens) {
    let api = FakeApi::new(vec![keys; 2], reviews);
    let tokens = PodTokens::new(api.client(), "kv");
    (api, tokens)
}

fn reviews(api: &FakeApi) -> Vec<Value> {
    api.requests().into_iter().filter(|request| request.method == "POST").map(|request| request.body).collect()
}

#[tokio::test(start_paused = true)]
async fn damaged_tokens_fail_and_cause_one_fetch() {
    let (keys, token) = key_and_token(|_, _| {});
    let (api, tokens) = verifier(keys, review(|status| *status = json!({})));
    assert_eq!(tokens.verify(token.as_bytes(), POD).await.unwrap().pod.to_string(), "shop/web");
    assert!(reviews(&api).is_empty());

    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..200 {
        let mut damaged = token.clone().into_bytes();
        let at = random.random_range(0..damaged.len());
        assert!(tokens.verify(&damaged[..at], POD).await.is_err());
        damaged[at] ^= random.random_range(1..=u8::MAX);
        assert!(tokens.verify(&damaged, POD).await.is_err());
    }

    assert_eq!(api.requests().len() - reviews(&api).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn known_keys_outlast_a_failed_fetch() {
    let (keys, token) = key_and_token(|_, _| {});
    let (api, tokens) = verifier(keys, Answer::Never);
    assert!(timeout(2 * REFRESH_INTERVAL, tokens.run()).await.is_err());
    assert!(api.requests().len() > 2 && tokens.verify(token.as_bytes(), POD).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_review_decides_what_the_keys_cannot() {
    let valid = || key_and_token(|_, _| {}).1;
    for (keys, token) in [
        of_unknown_key(),
        key_and_token(|header, _| *header = json!({"alg": "ES512", "kid": "b"})),
        key_and_token(|header, _| *header = json!({"alg": "ES384"})),
        key_and_token(|_, claims| claims["iss"] = json!("second")),
        (Answer::Json(404, json!({})), valid()),
        (Answer::Json(200, json!({"issuer": "i", "keys": []})), valid()),
        (Answer::Never, valid()),
    ] {
        let (api, tokens) = verifier(keys, review(|_| {}));
        let proven = tokens.verify(format!("{token}\n").as_bytes(), POD).await.unwrap();
        assert_eq!((proven.pod.uid.as_str(), &*proven.service_account), ("1", "app"));
        assert_eq!(reviews(&api)[0]["spec"], json!({"token": token, "audiences": ["kv"]}));
    }
}

#[tokio::test(start_paused = true)]
async fn a_token_that_is_plainly_wrong_gets_no_review() {
    let other_audience = key_and_token(|header, claims| (header["kid"], claims["aud"]) = (json!("c"), json!("api")));
    for ((keys, token), error) in [
        ((key_and_token(|_, _| {}).0, key_and_token(|_, _| {}).1), TokenError::Signature),
        (key_and_token(|_, claims| claims["exp"] = json!(1_000)), TokenError::Expired),
        (key_and_token(|header, _| header["alg"] = json!("none")), TokenError::Unreadable),
        (key_and_token(|_, claims| claims["kubernetes.io"]["pod"] = Value::Null), TokenError::Unreadable),
        (other_audience, TokenError::Audience("kv".into())),
    ] {
        let (api, tokens) = verifier(keys, review(|_| {}));
        assert_eq!((tokens.verify(token.as_bytes(), POD).await, reviews(&api).len()), (Err(error), 0));
    }
}

#[tokio::test(start_paused = true)]
async fn a_review_must_confirm_audience_account_and_pod() {
    let (keys, token) = of_unknown_key();
    let rejected = |reason: &str| TokenError::Rejected(reason.into());
    for (pointer, value, error) in [
        ("", json!({"error": "token has expired"}), rejected("token has expired")),
        ("", json!({"error": format!("bad token {token}")}), rejected("not authenticated")),
        ("/authenticated", json!(false), rejected("not authenticated")),
        ("/audiences", json!(["https://kubernetes.default.svc"]), TokenError::Audience("kv".into())),
        ("/audiences", Value::Null, TokenError::Audience("kv".into())),
        ("/user/username", json!("system:serviceaccount:shop:other"), TokenError::Unreadable),
        ("/user/extra/authentication.kubernetes.io~1pod-uid", json!(["3"]), TokenError::Unreadable),
        ("/user/extra", Value::Null, TokenError::Unreadable),
    ] {
        let (_, tokens) = verifier(keys.clone(), review(|status| *status.pointer_mut(pointer).unwrap() = value));
        assert_eq!(tokens.verify(token.as_bytes(), POD).await, Err(error), "{pointer}");
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_review_a_token_is_not_called_wrong() {
    let (keys, token) = of_unknown_key();
    let status = |code| Answer::Json(code, json!({}));
    for (keys, review, words) in [
        (keys.clone(), status(403), "rbac.tokenReview"),
        (keys.clone(), status(429), "answers 429"),
        (keys.clone(), status(201), "the TokenReview failed"),
        (keys, Answer::Never, "in time"),
        (status(404), status(403), "--service-account-issuer"),
        (status(403), status(403), "system:service-account-issuer-discovery"),
    ] {
        let verified = verifier(keys, review).1.verify(token.as_bytes(), POD).await;
        let says = |why: &Problem| why.to_string().contains(words);
        assert!(matches!(&verified, Err(TokenError::Unverifiable(why)) if says(why)), "{verified:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_permission_is_tried_again_later() {
    let (keys, token) = of_unknown_key();
    let api = FakeApi::new([keys.clone(), keys, Answer::Json(403, json!({}))], review(|_| {}));
    let tokens = PodTokens::new(api.client(), "kv");
    for from in [POD, OTHER] {
        assert!(tokens.verify(token.as_bytes(), from).await.is_err());
    }

    assert_eq!(reviews(&api).len(), 1);

    sleep(Duration::from_secs(10)).await;
    assert!(tokens.verify(token.as_bytes(), POD).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn one_address_cannot_use_up_the_reviews() {
    let (keys, token) = of_unknown_key();
    let (api, tokens) = verifier(keys, review(|_| {}));
    for _ in 0..100 {
        let _ = tokens.verify(token.as_bytes(), OTHER).await;
    }

    assert_eq!(reviews(&api).len(), 20);
    assert!(matches!(tokens.verify(token.as_bytes(), OTHER).await, Err(TokenError::Unverifiable(_))));
    assert!(tokens.verify(token.as_bytes(), POD).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn call_does_not_wait_for_the_reviews_of_reports() {
    let (keys, token) = of_unknown_key();
    let (api, tokens) = verifier(keys, Answer::Never);

    let reports_and_call = delivery::calls::MAX_REPORT_CHECKS + 1;
    let addresses = (1..).map(|number| IpAddr::from([10, 0, 1, number])).take(reports_and_call);
    let checks = futures::future::join_all(addresses.map(|from| tokens.verify(token.as_bytes(), from)));

    assert!(timeout(Duration::from_secs(1), checks).await.is_err());
    assert_eq!(reviews(&api).len(), reports_and_call);
}

#[tokio::test(start_paused = true)]
async fn trying_a_token_tells_how_it_was_verified() {
    let tried = async |kid: &str, reviews| {
        let (keys, token) = key_and_token(|header, claims| {
            (header["kid"], claims["aud"], claims["kubernetes.io"]["pod"]) = (json!(kid), json!(["api"]), Value::Null);
        });
        try_token(verifier(keys, reviews).0.client(), token.as_bytes()).await
    };
    assert_eq!(tried("a", Answer::Never).await, Ok(VerifiedBy::PublishedKeys));

    let reviewed = tried("c", review(|status| status["audiences"] = json!(["api"]))).await;
    assert!(matches!(reviewed, Ok(VerifiedBy::TokenReview(why)) if why.cause().contains("key id")));
    assert!(tried("c", Answer::Json(403, json!({}))).await.unwrap_err().to_string().contains("--token-review"));
}

#[tokio::test(start_paused = true)]
async fn token_of_a_short_rsa_key_needs_a_review() {
    let keys: Value = serde_json::from_str(include_str!("short-key.json")).unwrap();
    let token = keys["token"].as_str().unwrap().to_owned();

    let (api, tokens) = verifier(Answer::Json(200, keys.clone()), review(|_| {}));
    assert_eq!(tokens.verify(token.as_bytes(), POD).await.unwrap().pod.to_string(), "shop/web");
    assert_eq!(reviews(&api).len(), 1);

    let (_, tokens) = verifier(Answer::Json(200, keys), Answer::Json(403, json!({})));
    let Err(TokenError::Unverifiable(why)) = tokens.verify(token.as_bytes(), POD).await else {
        panic!("it is decided")
    };
    let error = why.to_string();
    assert!(error.contains("RSA key has 2047 bits") && error.contains("--token-review"), "{error}");
}
