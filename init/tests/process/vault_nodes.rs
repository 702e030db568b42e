//! One address leads to several nodes of Vault, and some of them are out of service.

use std::time::Duration;

use crate::service_account::{LOGIN, Pod, logs_in};
use crate::support::fake_vault::{Answer, FakeVault, RENEW, REVOKE, denied, errors, good, lease};
use crate::support::harness::{CASE_TIMEOUT, CLIENT_TOKEN, Init, files_with_token, sandboxed_test};
use crate::support::secrets::{SecretVolumes, engines};

sandboxed_test!(frozen_node_is_left_and_a_slow_one_is_not, async {
    let frozen: fn(usize) -> Duration = |connection| if connection == 0 { CASE_TIMEOUT } else { Duration::ZERO };
    let slow = |_| Duration::from_secs(4);
    for delay in [frozen, slow] {
        let mut vault = FakeVault::start(|path, _| logs_in(path)).await;
        vault.change_ca();
        vault.delay_handshakes(delay);
        let end = Pod::new(&vault).init(&[("VAULT_CACERT_BYTES", &vault.ca), ("TIMEOUT", "20s")]).end().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        assert_eq!(vault.paths(), [LOGIN]);
    }
});

sandboxed_test!(revocation_leaves_frozen_and_sealed_nodes, async {
    let mut vault = FakeVault::start(|path, earlier| match (path, earlier) {
        (RENEW, _) => lease(21_600),
        (REVOKE, ..4) => errors(503, "Vault is sealed"),
        _ => good(path),
    })
    .await;
    vault.change_ca();
    vault.delay_handshakes(|connection| if connection == 1 { CASE_TIMEOUT } else { Duration::ZERO });
    let files = files_with_token(CLIENT_TOKEN, &vault.address(), 21_600, true);
    std::fs::write(files.path().join("ca.crt"), &vault.ca).unwrap();
    let mut keep = Init::start_in(files, &[], &["keep"]);
    keep.wait_for_log("Renewed the token").await;
    let log = keep.stop().await.log;
    assert!(log.contains("Revoked the token"), "{log}");
});

sandboxed_test!(redirect_to_the_load_balancer_takes_another_connection, async {
    let to_itself = |path: &str| Answer::Redirect(307, format!("/v1/{path}"));
    let vault = FakeVault::start(move |path, earlier| if earlier < 5 { to_itself(path) } else { logs_in(path) }).await;
    let end = Pod::new(&vault).init(&[]).end().await;
    assert_eq!((end.code, vault.connections()), (Some(0), 6), "{}", end.log);
});

sandboxed_test!(standby_that_lacks_the_token_is_left, async {
    const REFUSALS: usize = 10;
    let vault = FakeVault::start(|path, earlier| match (path, earlier) {
        ("sys/internal/ui/mounts/kv/a", ..REFUSALS) => denied(),
        _ => engines(path),
    })
    .await;
    let end = SecretVolumes::new().deliver(&vault, "a=kv/a#k").await;
    assert_eq!((end.code, vault.connections()), (Some(0), REFUSALS + 1), "{}", end.log);
});

sandboxed_test!(read_follows_an_upgrade_of_kv, async {
    let vault = FakeVault::start(|path, earlier| match (path, earlier) {
        ("sys/internal/ui/mounts/kv/a", 0) => Answer::Json(200, r#"{"data":{"path":"kv/","type":"kv"}}"#.to_owned()),
        ("kv/a", _) => errors(400, "Upgrading from non-versioned to versioned data."),
        _ => engines(path),
    })
    .await;
    let volumes = SecretVolumes::new();
    let end = volumes.deliver(&vault, "a=kv/a#k").await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(volumes.file("a"), "CANARY-kv/data/a");
});
