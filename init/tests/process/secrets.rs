//! Secrets that are delivered: the files, and the requests that they cost.

use std::os::unix::fs::PermissionsExt as _;

use tokio::net::TcpStream;

use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault, REVOKE, denied, errors};
use crate::support::harness::{CLIENT_TOKEN, Init, names, push_body, sandboxed_test};
use crate::support::identity::variable;
use crate::support::secrets::{CREDS, MOUNTS, SecretVolumes, engines, kv};

async fn vault() -> FakeVault {
    FakeVault::start(|path, _| engines(path)).await
}

fn references(count: usize) -> String {
    (0..count).map(|n| format!("{n}=kv/{n}#k\n")).collect()
}

sandboxed_test!(each_mount_and_each_path_costs_one_request, async {
    let (vault, volumes) = (vault().await, SecretVolumes::new());
    let files = "a=kv/a#k\nb=kv/data/b?version=2#k\nteam=kv/a?namespace=team#k\nold/=old/a\nuser=db/creds/app#username
        tls/crt=pki/issue/app?common_name=a%22&ttl=2h#full_chain\ntls/key=pki/issue/app?ttl=2h&common_name=a%22#private_key";
    let env = [("SECRET_FILES", files), ("SECRET_ENV", "app/PASSWORD=db/creds/app#password")];
    let end = volumes.pushed(&vault, &env).await.end().await;
    assert_eq!((end.code, end.message.lines().next()), (Some(0), Some("attempt=a1")), "{}", end.log);
    let left = wire::report::parse_expiry(&end.message).unwrap().cast_signed() - jiff::Timestamp::now().as_second();
    assert!((7_100..=7_200).contains(&left), "the certificate expires first: {left}");
    assert!(end.file("vault-token").contains(CLIENT_TOKEN));
    assert_eq!(
        ["a", "b", "team", "old/k", "user", "tls/crt"].map(|name| volumes.file(name)),
        ["CANARY-kv/data/a", "CANARY-kv/data/b", "CANARY-team/kv/data/a", "CANARY-old", "CANARY-user", "LEAF\nCA\n"]
    );
    assert_eq!(std::fs::read_to_string(volumes.env.path().join("app.env")).unwrap(), "PASSWORD='CANARY-password'\n");

    let seen = vault.seen().split_off(3);
    assert!(seen.iter().all(|seen| seen.token == CLIENT_TOKEN));
    let (mounts, reads): (Vec<_>, Vec<_>) = seen.iter().partition(|seen| seen.target.contains(MOUNTS));
    let mut reads: Vec<_> = reads.iter().map(|seen| format!("{} {}{}", seen.method, seen.target, seen.body)).collect();
    reads.sort();
    let expected = [
        "GET /v1/db/creds/app",
        "GET /v1/kv/data/a",
        "GET /v1/kv/data/b?version=2",
        "GET /v1/old/a",
        "GET /v1/team/kv/data/a",
        r#"POST /v1/pki/issue/app{"common_name":"a\"","ttl":"2h"}"#,
    ];
    assert_eq!((mounts.len(), reads), (5, expected.map(String::from).to_vec()));
    assert!(end.log.contains("The lease of db/creds/app expires with its token in 6h0m0s"), "{}", end.log);
    assert!(end.log.contains("ttl=2h expires in 2h0m0s"), "by Vault's clock: {}", end.log);
});

sandboxed_test!(lookups_of_mounts_do_not_wait_for_each_other, async {
    let vault = FakeVault::start(|path, _| if path.contains("mounts/kv") { Answer::Hang } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let _init = volumes.pushed(&vault, &[("SECRET_FILES", "a=kv/a#k\nb=old/a#k")]).await;
    // The first lookup has 30 s.
    tokio::time::timeout(std::time::Duration::from_secs(25), vault.wait_for_request("old/a")).await.unwrap();
});

sandboxed_test!(twelve_requests_run_at_a_time, async {
    let vault = FakeVault::start(|path, _| if path.starts_with("kv/") { Answer::Hang } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let end = volumes.pushed(&vault, &[("SECRET_FILES", &references(20)), ("TIMEOUT", "5s")]).await.end().await;
    volumes.assert_failed(&end, 10, "no answer in time");
    assert_eq!(vault.paths().iter().filter(|path| path.starts_with("kv/")).count(), 12);
});

sandboxed_test!(many_references_share_twelve_connections, async {
    let (vault, volumes) = (vault().await, SecretVolumes::new());
    assert_eq!(volumes.deliver(&vault, &references(256)).await.code, Some(0));
    assert_eq!((vault.seen().len(), vault.connections()), (3 + 1 + 256, 12));
    assert_eq!(volumes.file("255"), "CANARY-kv/data/255");
});

sandboxed_test!(port_is_closed_before_the_first_read, async {
    let vault = FakeVault::start(|path, _| if path.starts_with(MOUNTS) { Answer::Hang } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let _init = volumes.pushed(&vault, &[("SECRET_FILES", "a=kv/a#k")]).await;
    vault.wait_for_request(&format!("{MOUNTS}kv/a")).await;
    assert!(TcpStream::connect("127.0.0.1:50000").await.is_err());
});

sandboxed_test!(calls_stop_before_the_first_read, async {
    // The next call would come after one second.
    let vault = FakeVault::start(|path, n| match (path, n) {
        ("kv/data/a", 0) => Answer::WithHeaders(429, &[("retry-after", "2")], r#"{"errors":["quota"]}"#.into()),
        _ => engines(path),
    })
    .await;
    let (controller, volumes) = (FakeController::start().await, SecretVolumes::new());
    let env = [("SECRET_FILES", "a=kv/a#k"), ("CALL_AFTER", "0s"), variable(&controller.identity)];
    let init = Init::start(&volumes.variables(&env));
    assert_eq!(controller.push(&push_body(&vault.address(), "")).await, 200);
    tokio::select! {
        end = init.end() => assert_eq!(end.code, Some(0), "{}", end.log),
        _ = controller.answer("503 Service Unavailable") => panic!("it has called again"),
    }
});

sandboxed_test!(only_failed_requests_are_repeated, async {
    let vault = FakeVault::start(|path, n| match (path, n) {
        ("sys/internal/ui/mounts/db/creds/app", 0) => denied(),
        ("kv/data/sealed", 0 | 1) => errors(503, "Vault is sealed"),
        ("kv/data/limited", 0) => Answer::WithHeaders(429, &[("retry-after", "1")], r#"{"errors":["quota"]}"#.into()),
        ("kv/data/broken", 0) => Answer::Disconnect,
        _ => engines(path),
    })
    .await;
    let files = "a=db/creds/app#username\nb=kv/sealed#k\nc=kv/limited#k\nd=kv/broken#k";
    let end = SecretVolumes::new().deliver(&vault, files).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!([CREDS, "data/sealed", "data/limited", "data/broken"].map(|path| reads(&vault, path)), [1, 3, 2, 2]);
    assert!(end.log.lines().any(|line| line.contains("429") && line.contains("again in 1.")), "{}", end.log);
});

fn reads(vault: &FakeVault, path: &str) -> usize {
    vault.paths().iter().filter(|seen| seen.ends_with(path) && !seen.contains(MOUNTS)).count()
}

sandboxed_test!(value_of_one_mebibyte_is_delivered, async {
    let value = "x".repeat(1 << 20);
    let body = value.clone();
    let vault = FakeVault::start(move |path, _| if path == "kv/data/a" { kv(&body) } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    assert_eq!(volumes.deliver(&vault, "a=kv/a#k").await.code, Some(0));
    assert!(volumes.file("a") == value);
});

sandboxed_test!(modes_do_not_depend_on_the_umask, async {
    rustix::process::umask(0o277.into());
    let (vault, volumes) = (vault().await, SecretVolumes::new());
    assert_eq!(volumes.deliver(&vault, "a=kv/a#k\nd/=kv/a mode=0640").await.code, Some(0));
    let modes =
        ["a", "d/k", "d", "..data"].map(|name| volumes.path(name).metadata().unwrap().permissions().mode() & 0o777);
    assert_eq!(modes, [0o444, 0o640, 0o755, 0o755]);
});

sandboxed_test!(second_run_replaces_the_old_files, async {
    let (vault, volumes) = (vault().await, SecretVolumes::new());
    assert_eq!(volumes.deliver(&vault, "a=kv/a#k\nb/=kv/b\ngone=kv/a#k").await.code, Some(0));
    assert_eq!(volumes.deliver(&vault, "a/=kv/c\nb=kv/d#k").await.code, Some(0));
    assert_eq!([volumes.file("a/k"), volumes.file("b")], ["CANARY-kv/data/c", "CANARY-kv/data/d"]);
    assert_eq!(names(volumes.files.path()).len(), 4);
    volumes.assert_failed(&volumes.deliver(&vault, "a=kv/a#typo").await, 10, "no such key");
});

sandboxed_test!(discarded_token_is_revoked_and_never_written, async {
    let vault = FakeVault::start(|path, _| if path == REVOKE { Answer::WhenReleased } else { engines(path) }).await;
    let volumes = SecretVolumes::new();
    let env = [("SECRET_FILES", "a=kv/a#k\ntls/=pki/issue/app"), ("DISCARD_TOKEN", "true"), ("BARE_TOKEN", "true")];
    let init = volumes.pushed(&vault, &env).await;
    vault.wait_for_request(REVOKE).await;
    assert_eq!(names(&init.path("")), [""; 0]);
    vault.release();
    let end = init.end().await;
    assert_eq!((end.code, end.files()), (Some(0), vec![]));
    assert_eq!([volumes.file("a"), volumes.file("tls/private_key")], ["CANARY-kv/data/a", "CANARY-key"]);
});

sandboxed_test!(invalid_settings_cost_no_secret_id, async {
    let volumes = SecretVolumes::new();
    let (files, discard) = (("SECRET_FILES", "a=kv/a#k"), ("DISCARD_TOKEN", "true"));
    let same = ("SECRET_ENV_PATH", volumes.files.path().to_str().unwrap());
    for (env, argument, code, message) in [
        (&[("SECRET_FILES", "../a=kv/a#k")][..], "", 2, "configuration: Invalid SECRET_FILES, line 1 (../a=kv/a#k)"),
        (&[files, ("RETRIEVE_TOKEN", "false")], "", 2, "RETRIEVE_TOKEN cannot be false"),
        (&[files, ("SECRET_REFRESH_INTERVAL", "999ms")], "", 2, "1s or more"),
        (&[files, ("DISCARD_TOKEN", "yes")], "", 2, "Invalid DISCARD_TOKEN"),
        (&[discard], "", 2, "DISCARD_TOKEN needs SECRET_FILES"),
        (&[files, discard], "keep", 2, "DISCARD_TOKEN cannot be true"),
        (&[files, ("SECRET_ENV", "app/A=kv/a#k"), same], "", 2, "different directories"),
        (&[files, ("SECRETS_PATH", "")], "", 4, "directory: Cannot write to SECRETS_PATH (/vault/secrets)"),
        (&[("SECRET_ENV", "app/A=kv/a#k"), ("SECRET_ENV_PATH", "/proc")], "", 4, "Mount an emptyDir"),
    ] {
        let end = Init::start_in(tempfile::tempdir().unwrap(), &volumes.variables(env), &[argument]).end().await;
        assert_eq!(end.code, Some(code), "{}", end.log);
        assert!(end.message.contains(message) && !end.log.contains("Listening"), "{}", end.message);
    }
});
