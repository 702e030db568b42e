//! One address leads to several nodes of Vault, and some of them are out of service.

use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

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

sandboxed_test!(name_with_an_address_for_each_node, async {
    std::fs::write("/etc/host.conf", "multi on\n").unwrap();
    std::fs::write("/etc/hosts", "127.0.0.2 vault\n127.0.0.3 vault\n").unwrap();
    let sealed = FakeVault::start(|_, _| errors(503, "Vault is sealed")).await;
    let frozen = TcpListener::bind("127.0.0.1:0").await.unwrap();
    for (scheme, bad_port) in [("http", sealed.port), ("https", frozen.local_addr().unwrap().port())] {
        let mut vault = FakeVault::start(|path, _| logs_in(path)).await;
        if scheme == "https" {
            vault.change_ca();
        }
        let address = format!("{scheme}://vault:{}", two_nodes(bad_port, vault.port).await);
        let trust = [("VAULT_CACERT_BYTES", vault.ca.as_str()), ("VAULT_TLS_SERVER_NAME", "127.0.0.1")];
        let end =
            Pod::new(&vault).init(&[&trust[..], &[("VAULT_ADDR", &address), ("TIMEOUT", "20s")]].concat()).end().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
    }
    assert_eq!(sealed.connections(), 1);
});

/// Returns a port at which the address that is tried first leads to `bad_port`, and any other to `good_port`.
async fn two_nodes(bad_port: u16, good_port: u16) -> u16 {
    let listener = TcpListener::bind("0.0.0.0:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut first = None;
        while let Ok((mut client, _)) = listener.accept().await {
            let address = client.local_addr().unwrap();
            let port = if *first.get_or_insert(address) == address { bad_port } else { good_port };
            let mut node = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut node).await });
        }
    });

    port
}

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
