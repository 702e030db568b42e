//! Pods prove their identity with tokens of the real API server.

use anyhow::{Context as _, Result, anyhow, ensure};
use aws_lc_rs::hmac;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use futures::future::try_join_all;
use k8s_openapi::api::authentication::v1::TokenReview;
use kube::api::{Api, PostParams};
use rcgen::KeyPair;
use serde_json::{Value, json};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::{fake_pods, poll_until};

use crate::helpers::api_proxy::ApiProxy;
use crate::helpers::bindings::Files;
use crate::helpers::commands::explained;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{AUDIENCE, Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: a_binding_can_require_a_proof,
    Shared: token_of_another_pod_is_rejected,
    Shared: invalid_tokens_are_rejected,
    Shared: a_proof_ends_with_its_leader,
    Shared: a_review_decides_what_the_keys_cannot,
    Exclusive: proofs_outlast_the_api_server_and_its_key,
}

const REQUIRED: &str = "  - {name: all, approles: ['*'], namespaces: ['*'], authenticated: true}";

async fn got_nothing(suite: &Suite, pod: &Pod, receiver: &Receiver) -> Result<()> {
    ensure!(
        receiver.pushes().is_empty() && suite.secret_ids(&pod.role).await?.is_empty(),
        "{} was served",
        pod.fake.name
    );
    Ok(())
}

async fn a_binding_can_require_a_proof(suite: &Suite) -> Result<()> {
    let (namespace, files) = (namespace(suite, "required").await?, Files::with(REQUIRED)?);
    let controller = Controller::start_with(suite, &namespace, files.settings()).await?;
    let (new, old) = (Pod::pending(suite, &namespace, "new").await?, Pod::pending(suite, &namespace, "old").await?);
    let token = new.token(suite).await?;
    let _proves = Receiver::showing(new.ip, &token).await?;

    // An old pod spec, or a relay that pretends to be one.
    let silent = Receiver::start(old.ip, &[Reaction::Accepts]).await?;
    tokio::try_join!(new.run(suite), old.run(suite))?;
    new.event(suite, "SecretIdDelivered").await?;
    ensure!(old.event(suite, "PodNotProven").await?.contains("Mount the volume"));

    explained(&controller, &format!("{namespace}/old"), "notProven", 1, &["requires a token"]).await?;
    ensure!(controller.metric("kubernetesvault_proofs_total{result=\"ok\"}").await? >= 1.0);

    let log = controller.log();
    ensure!(log.contains("binding=\"all\"") && token.split('.').all(|part| !log.contains(part)));
    got_nothing(suite, &old, &silent).await
}

// All pods have the same service account, and no binding requires a proof.
async fn token_of_another_pod_is_rejected(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "impostor").await?;
    let other = Pod::pending(suite, &namespace, "other").await?.token(suite).await?;
    let deleted = Pod::pending(suite, &namespace, "same-name").await?;
    let of_deleted = deleted.token(suite).await?;
    fake_pods::delete(&suite.bed.client(), &deleted.fake).await?;

    let rejected = async |name, token| {
        let pod = Pod::pending(suite, &namespace, name).await?;
        let receiver = Receiver::showing(pod.ip, token).await?;
        pod.run(suite).await?;
        pod.event(suite, "PodImpostor").await?;
        got_nothing(suite, &pod, &receiver).await
    };

    try_join_all([rejected("web", &other), rejected("same-name", &of_deleted)]).await?;
    ensure!(controller.log().contains(&format!("other={namespace}/other")));
    Ok(())
}

async fn a_review_decides_what_the_keys_cannot(suite: &Suite) -> Result<()> {
    let served = async |replacement| {
        let (namespace, files) = (namespace(suite, "review").await?, Files::with(REQUIRED)?);
        let proxy = ApiProxy::start(suite, Some(replacement)).await?;
        let settings = Settings { kubeconfig: Some(proxy.kubeconfig()), ..files.settings() };
        let controller = Controller::start_with(suite, &namespace, settings).await?;
        let pod = Pod::pending(suite, &namespace, "web").await?;
        let token = pod.token(suite).await?;
        let receiver = Receiver::showing(pod.ip, &token).await?;

        pod.run(suite).await?;
        receiver.wait_for(1).await?;

        let log = controller.log();
        ensure!(log.contains("verified with a TokenReview") && token.split('.').all(|part| !log.contains(part)));
        Ok(())
    };

    let (unknown_key, other_issuer) = ((r#""kid""#, r#""xid""#), (r#""issuer":"https"#, r#""issuer":"other"#));
    try_join_all([unknown_key, other_issuer].map(served)).await.map(drop)
}

async fn a_proof_ends_with_its_leader(suite: &Suite) -> Result<()> {
    let (namespace, files) = (namespace(suite, "killed").await?, Files::with(REQUIRED)?);
    let vault = FaultProxy::start(suite).await?;
    let settings = Settings { vault: Some(vault.url()), ..files.settings() };
    let mut controller = Controller::start_with(suite, &namespace, settings).await?;
    let pod = Pod::pending(suite, &namespace, "web").await?;
    let token = pod.token(suite).await?;
    let proven = Receiver::showing(pod.ip, &token).await?;

    // Holds the leader between the proof and the push.
    vault.inject("/secret-id", Fault::Hang, 1);
    pod.run(suite).await?;
    vault.wait_for("/secret-id").await?;
    drop(proven);
    controller.crash().await?;

    let impostor = Receiver::start(pod.ip, &[Reaction::Accepts]).await?;
    pod.event(suite, "PodNotProven").await?;
    got_nothing(suite, &pod, &impostor).await?;
    drop(impostor);

    let listens = || async { Ok(Receiver::showing(pod.ip, &token).await.ok()) };
    let proven = poll_until("a free port", LIMIT, listens).await?;
    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(proven.pushes().len() == 1 && suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

fn base64(bytes: impl AsRef<[u8]>) -> String {
    wire::base64_encode(bytes.as_ref()).replace('+', "-").replace('/', "_").replace('=', "")
}

/// The real token with the change that `case` names, signed again.
fn forge(suite: &Suite, real: &str, case: &str) -> Result<String> {
    let second_part = |token: &str| -> Result<Value> {
        Ok(serde_json::from_slice(&wire::proof::unverified_claims(token).context("no token")?)?)
    };
    let (mut header, mut claims) = (second_part(&format!(".{real}"))?, second_part(real)?);

    let mut key = KeyPair::from_pem(&suite.bed.control_plane().signing_key()?)?;
    let now = jiff::Timestamp::now().as_second();
    let remove = |object: &mut Value, key| object.as_object_mut().and_then(|object| object.remove(key));
    match case {
        "expired" => claims["exp"] = json!(now - 120),
        "clock-far-behind" => claims["nbf"] = json!(now + 600),
        "clock-a-bit-behind" => claims["nbf"] = json!(now + 30),
        "other-controller" => claims["aud"] = json!(["kubernetes-vault://team/kubernetes"]),
        "no-audience" => _ = remove(&mut claims, "aud"),
        "no-pod" => _ = remove(&mut claims["kubernetes.io"], "pod"),
        "other-issuer" => claims["iss"] = json!("https://other.example"),
        "other-key" => key = testbed::new_key()?,
        "other-cluster" => (key, header["kid"]) = (testbed::new_key()?, json!("unknown")),
        "alg-none" => header["alg"] = json!("none"),
        "alg-hs256" => header["alg"] = json!("HS256"),
        "empty" => return Ok(String::new()),
        "too-long" => claims["more"] = json!("x".repeat(10_000)),
        _ => {}
    }

    let signed = format!("{}.{}", base64(header.to_string()), base64(claims.to_string()));
    let random = SystemRandom::new();
    let signature = match case {
        "unsigned" | "alg-none" => String::new(),
        "alg-hs256" => base64(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.public_key_raw()), signed.as_bytes())),
        _ => {
            let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &key.serialize_der());
            base64(
                key.map_err(|error| anyhow!("{error}"))?
                    .sign(&random, signed.as_bytes())
                    .map_err(|error| anyhow!("{error}"))?,
            )
        }
    };
    Ok(format!("{signed}.{signature}"))
}

async fn passes_token_review(suite: &Suite, token: &str) -> Result<bool> {
    let review = serde_json::from_value(json!({"spec": {"token": token, "audiences": [AUDIENCE]}}))?;
    let review = Api::<TokenReview>::all(suite.bed.client()).create(&PostParams::default(), &review).await?;
    Ok(review.status.and_then(|status| status.authenticated).unwrap_or_default())
}

async fn invalid_tokens_are_rejected(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "forged").await?;
    let (time, signature, unreadable) =
        (Some("compare the clocks"), Some("not signed by"), Some("not the service account token"));

    // The words of the Event, and whether TokenReview accepts the token. The controller accepts no more than that.
    let cases = [
        ("unchanged", None, true),
        ("clock-a-bit-behind", None, true),
        ("clock-far-behind", time, false),
        ("expired", time, false),
        ("other-controller", Some(AUDIENCE), false),
        ("no-audience", unreadable, false),
        ("no-pod", unreadable, true),
        ("other-issuer", signature, false),
        ("other-key", signature, false),
        ("other-cluster", signature, false),
        ("unsigned", signature, false),
        ("alg-none", unreadable, false),
        ("alg-hs256", signature, false),
        ("empty", unreadable, false),
        ("too-long", unreadable, true),
    ];

    let check = async |(case, words, reviewed): (&str, Option<&str>, bool)| {
        let pod = Pod::pending(suite, &namespace, case).await?;
        let token = forge(suite, &pod.token(suite).await?, case)?;
        ensure!(token.is_empty() || passes_token_review(suite, &token).await? == reviewed, "TokenReview of {case}");

        let receiver = Receiver::showing(pod.ip, &token).await?;
        pod.run(suite).await?;

        let Some(words) = words else { return receiver.wait_for(1).await.map(drop) };
        let note = pod.event(suite, "PodNotProven").await?;
        ensure!(note.to_lowercase().contains(words), "{case}: {note}");
        got_nothing(suite, &pod, &receiver).await
    };
    try_join_all(cases.map(check)).await.map(drop)
}

async fn proofs_outlast_the_api_server_and_its_key(suite: &Suite) -> Result<()> {
    let (namespace, files) = (namespace(suite, "keys").await?, Files::with(REQUIRED)?);
    let controller = Controller::start_with(suite, &namespace, files.settings()).await?;
    let plane = suite.bed.control_plane();
    let during = Pod::pending(suite, &namespace, "during").await?;
    let old = during.token(suite).await?;

    during.run(suite).await?;
    controller.wait_for_log("does not answer yet").await?;
    plane.rotate_signing_key()?;
    plane.kill_api_server().await;

    let served = async { Receiver::showing(during.ip, &old).await?.wait_for(1).await }.await;
    plane.start_api_server().await?;
    served?;

    let after = Pod::pending(suite, &namespace, "after").await?;
    let new = after.token(suite).await?;
    ensure!(new.split('.').next() != old.split('.').next(), "the key is the same");

    let receiver = Receiver::showing(after.ip, &new).await?;
    after.run(suite).await?;
    receiver.wait_for(1).await.map(drop)
}
