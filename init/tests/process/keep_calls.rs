//! `keep` with a controller: what a call changes in the volume, and what the log says if it fails.

use std::os::unix::fs::PermissionsExt as _;

use tempfile::TempDir;
use tokio::net::TcpListener;

use crate::support::fake_controller::FakeController;
use crate::support::fake_dns::{FakeDns, Reply};
use crate::support::fake_vault::{Answer, FakeVault, PREFLIGHT, RENEW, REVOKE, denied, good, lease};
use crate::support::harness::{CLIENT_TOKEN, Init, files_with_token, push_body, push_body_with_ca, sandboxed_test};
use crate::support::identity::variable;

const FIRST: &str = "hvs.CANARY-first-token";

fn start_keep(files: TempDir, controller: &FakeController) -> Init {
    Init::start_in(files, &[variable(&controller.identity)], &["keep"])
}

fn renews(path: &str, _: usize) -> Answer {
    if path == RENEW { lease(3600) } else { good(path) }
}

fn sorted(mut tokens: Vec<String>) -> Vec<String> {
    tokens.sort();
    tokens
}

sandboxed_test!(first_token_outlives_a_new_ca_and_a_restart, async {
    let (controller, mut vault) = (FakeController::start().await, FakeVault::start(renews).await);
    vault.change_ca();
    let files = files_with_token(FIRST, &vault.address(), 3600, true);
    std::fs::write(files.path().join("ca.crt"), &vault.ca).unwrap();
    vault.change_ca();
    let mut keep = start_keep(files, &controller);
    assert_eq!(controller.push(&push_body_with_ca(&vault.address(), &vault.ca)).await, 200);
    keep.wait_for_log("Renewed a replaced token").await;
    let end = keep.kill().await;
    assert!(end.file("vault-token").contains(CLIENT_TOKEN) && end.file("ca.crt") == vault.ca);
    assert_eq!(end.directory.path().join(".keep-state").metadata().unwrap().permissions().mode() & 0o777, 0o400);

    let mut keep = start_keep(end.directory, &controller);
    keep.wait_for_log("Renewed a replaced token").await;
    assert_eq!(keep.stop().await.files(), ["ca.crt"]);
    assert_eq!(sorted(vault.tokens_at(REVOKE)), [CLIENT_TOKEN, FIRST]);
});

sandboxed_test!(push_without_a_ca_removes_the_old_one, async {
    let (controller, vault) = (FakeController::start().await, FakeVault::start(renews).await);
    let old = FakeVault::with_tls().await;
    let files = files_with_token(FIRST, &old.address(), 3600, true);
    std::fs::write(files.path().join("ca.crt"), FakeVault::with_tls().await.ca).unwrap();
    let mut keep = start_keep(files, &controller);
    assert_eq!(controller.push(&push_body(&vault.address(), "")).await, 200);
    keep.wait_for_log("Renewed a replaced token").await;
    assert!(!keep.path("ca.crt").exists() && vault.tokens_at(RENEW).contains(&FIRST.to_owned()));
});

sandboxed_test!(only_the_maximum_ttl_leads_to_a_call, async {
    const CAPPED: &str = r#"{"auth":{"lease_duration":2},
        "warnings":["TTL of \"8s\" exceeded the effective max_ttl of \"2s\"; TTL value is capped accordingly"]}"#;
    let controller = FakeController::start().await;
    let vault = FakeVault::start(|path, n| match (path, n) {
        (RENEW, 0) => lease(8),
        (RENEW, _) => Answer::Json(200, CAPPED.to_owned()),
        _ => good(path),
    })
    .await;
    let _keep = start_keep(files_with_token(FIRST, &vault.address(), 3600, true), &controller);
    controller.answer("503 Service Unavailable").await;
    assert_eq!(vault.paths(), [RENEW; 2], "a lowered period needs no call");
});

sandboxed_test!(unusable_token_of_a_call_pauses_the_calls, async {
    let controller = FakeController::start().await;
    let vault = FakeVault::start(|path, _| if path == PREFLIGHT { denied() } else { good(path) }).await;
    let mut keep = start_keep(tempfile::tempdir().unwrap(), &controller);
    assert_eq!(controller.push(&push_body(&vault.address(), r#","verifyToken":true"#)).await, 412);
    keep.wait_for_log("tokenCIDRs").await;
    keep.wait_for_log("the next call is in 60 minutes").await;
    let end = keep.stop().await;
    assert_eq!((end.code, end.files()), (Some(0), vec![]));
});

sandboxed_test!(refusal_of_a_call_is_logged_and_obeyed, async {
    let controller = FakeController::start().await;
    let mut keep = start_keep(tempfile::tempdir().unwrap(), &controller);
    let refused = std::time::Instant::now();
    let _stream = controller.answer("503 Service Unavailable\r\nretry-after: 2\r\ncontent-length: 5\r\n\r\nb").await;
    keep.wait_for_log("refuses the call: b").await;
    controller.answer("503 Service Unavailable").await;
    assert!(refused.elapsed().as_secs() >= 2);
});

sandboxed_test!(silent_replica_does_not_delay_a_call, async {
    let (controller, vault) = (FakeController::start().await, FakeVault::start(renews).await);
    let _silent = TcpListener::bind("127.0.0.2:45680").await.unwrap();
    std::fs::write("/etc/host.conf", "multi on\n").unwrap();
    std::fs::write("/etc/hosts", "127.0.0.2 kv.system.svc\n127.0.0.3 kv.system.svc\n").unwrap();
    let _keep = start_keep(tempfile::tempdir().unwrap(), &controller);
    // The silent replica has 15 s for its handshake.
    let push = push_body(&vault.address(), "");
    assert_eq!(tokio::time::timeout(std::time::Duration::from_secs(14), controller.push(&push)).await, Ok(200));
});

sandboxed_test!(unknown_service_name_points_to_dns_policy, async {
    let controller = FakeController::start().await;
    std::fs::write("/etc/hosts", "").unwrap();
    std::fs::write("/etc/resolv.conf", "nameserver 127.0.0.53\n").unwrap();
    let _dns = FakeDns::start("127.0.0.53", |_, _| Reply::Denied).await;
    let line = start_keep(tempfile::tempdir().unwrap(), &controller).wait_for_log("Cannot call").await;
    assert!(line.contains("dnsPolicy: ClusterFirstWithHostNet") && !line.contains("NetworkPolicy"), "{line}");
});
