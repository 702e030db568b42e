//! With `vault.json` in the volume at IDENTITY_PATH, no push chooses the Vault.

use serde_json::json;

use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault, unknown_token};
use crate::support::harness::{CLIENT_TOKEN, Init, files_with_token, push_body, push_body_with_ca, sandboxed_test};
use crate::support::identity::variable;

/// Starts an init container that calls at once.
fn start(controller: &FakeController, vault_json: &str, more: &[(&str, &str)]) -> Init {
    std::fs::write(controller.identity.path().join("vault.json"), vault_json).unwrap();
    Init::start(&[&[variable(&controller.identity), ("CALL_AFTER", "0s")], more].concat())
}

sandboxed_test!(push_cannot_choose_the_vault, async {
    let controller = FakeController::start().await;
    let named = FakeVault::with_tls().await;
    let other = FakeVault::with_tls().await;
    let vault_json = json!({"addr": named.address(), "caCert": named.ca, "namespace": "team"});
    let init = start(&controller, &vault_json.to_string(), &[]);
    assert_eq!(controller.push(&push_body_with_ca(&other.address(), &other.ca)).await, 200);
    let end = init.end().await;
    assert_eq!(other.connections(), 0);
    assert!(named.seen().iter().all(|seen| seen.namespace == "team"));
    assert!(end.file("vault-token").contains(&named.address()));
    assert_eq!(end.file("ca.crt"), named.ca);
});

sandboxed_test!(wrapped_secret_id_gets_the_named_vault_and_no_other_ca, async {
    let controller = FakeController::start().await;
    let other = FakeVault::with_tls().await;
    let mode = [("RETRIEVE_TOKEN", "false"), ("UNWRAP_SECRET", "false")];
    let init = start(&controller, r#"{"addr":"https://vault.example"}"#, &mode);
    assert_eq!(controller.push(&push_body_with_ca(&other.address(), &other.ca)).await, 200);
    let end = init.end().await;
    assert!(end.file("vault-wrapped-secret-id").contains(r#""vaultAddr":"https://vault.example""#));
    assert_eq!(end.files(), ["vault-wrapped-secret-id"]);
});

sandboxed_test!(invalid_file_does_not_let_the_push_choose, async {
    let controller = FakeController::start().await;
    let other = FakeVault::good().await;
    let mut init = start(&controller, "{}", &[]);
    assert_eq!(controller.push(&push_body(&other.address(), "")).await, 503);
    init.wait_for_log("vault.json in IDENTITY_PATH: missing field `addr`").await;
    assert_eq!(other.connections(), 0);
});

sandboxed_test!(new_address_works_once_the_kubelet_has_updated_the_file, async {
    let controller = FakeController::start().await;
    let old = FakeVault::start(|_, _| unknown_token()).await;
    let new = FakeVault::good().await;
    let init = start(&controller, &json!({"addr": old.address()}).to_string(), &[]);
    assert_eq!(controller.push(&push_body(&new.address(), "")).await, 503);
    std::fs::write(controller.identity.path().join("vault.json"), json!({"addr": new.address()}).to_string()).unwrap();
    assert_eq!(controller.push(&push_body(&new.address(), "")).await, 200);
    let end = init.end().await;
    assert!(end.log.contains("for another Vault") && !end.log.contains("SECURITY"), "{}", end.log);
});

sandboxed_test!(keep_copies_announced_cas_that_verify_vault, async {
    let controller = FakeController::start().await;
    let valid = r#"{"auth":{"lease_duration":21600},"data":{"ttl":21600}}"#;
    let mut vault = FakeVault::start(|_, _| Answer::Json(200, valid.to_owned())).await;
    vault.change_ca();
    let next_ca = FakeVault::with_tls().await.ca;
    let announce = |cas: &str| {
        let content = json!({"addr": vault.address(), "caCert": cas}).to_string();
        std::fs::write(controller.identity.path().join("vault.json"), content).unwrap();
    };
    let files = files_with_token(CLIENT_TOKEN, &vault.address(), 21_600, true);
    std::fs::write(files.path().join("ca.crt"), &vault.ca).unwrap();
    announce(&next_ca);
    let mut keep = Init::start_in(files, &[variable(&controller.identity), ("TOKEN_CHECK_INTERVAL", "1s")], &["keep"]);
    keep.wait_for_log("do not verify Vault yet").await;
    assert_eq!(std::fs::read_to_string(keep.path("ca.crt")).unwrap(), vault.ca);
    let both = format!("{}{next_ca}", vault.ca);
    announce(&both);
    keep.wait_for_log("Copied vault.json").await;
    assert_eq!(std::fs::read_to_string(keep.path("ca.crt")).unwrap(), both);
});
