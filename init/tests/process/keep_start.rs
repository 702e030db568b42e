//! What `keep` takes over from the init container.

use crate::service_account::{LOGIN, Pod, logs_in};
use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault};
use crate::support::harness::sandboxed_test;
use crate::support::identity::variable;
use crate::support::secrets::SecretVolumes;

const SECRET: &str = "kv/data/a";
const OTHER: &str = "kv/data/b";
const FILES: (&str, &str) = ("SECRET_FILES", "a=kv/a#k");
const READ_OFTEN: (&str, &str) = ("SECRET_REFRESH_INTERVAL", "1s");

sandboxed_test!(start_costs_three_requests_and_a_refresh_one, async {
    let vault = FakeVault::start(|path, _| logs_in(path)).await;
    let pod = Pod::new(&vault);
    let volumes = SecretVolumes::new();
    let env = volumes.variables(&[FILES, READ_OFTEN]);
    let _keep = pod.run(pod.init(&env).end().await.directory, &env, &["keep"]);
    vault.wait_until(|| vault.tokens_at(SECRET).len() >= 2).await;
    assert_eq!(vault.paths()[..4], [LOGIN, "sys/internal/ui/mounts/kv/a", SECRET, SECRET]);
});

fn version(number: usize) -> Answer {
    let metadata = format!(r#"{{"version":{number},"created_time":"2026-01-0{number}T00:00:00.5Z"}}"#);

    Answer::Json(200, format!(r#"{{"data":{{"data":{{"k":"CANARY-{number}"}},"metadata":{metadata}}}}}"#))
}

/// Starts `keep` in a pod that has the annotation vault-refresh, and runs until its log has `last_line`.
async fn refresh_until(vault: &FakeVault, files: &str, last_line: &str) {
    let pod = Pod::new(vault);
    let volumes = SecretVolumes::new();
    let env = volumes.variables(&[("SECRET_FILES", files)]);
    std::fs::write(std::path::Path::new(&pod.token_path).with_file_name("refresh"), "1").unwrap();

    let mut keep = pod.run(pod.init(&env).end().await.directory, &env, &["keep"]);
    keep.wait_for_log(last_line).await;
    keep.stop().await;
}

sandboxed_test!(refresh_is_repeated_if_a_standby_lacks_a_change, async {
    // The first read of the other secret reaches a node that has its change. A second one would reach the standby.
    let vault = FakeVault::start(|path, earlier| match (path, earlier) {
        (SECRET, 2..) => version(3),
        (OTHER, 1) => version(2),
        (SECRET | OTHER, _) => version(1),
        _ => logs_in(path),
    })
    .await;

    refresh_until(&vault, "a=kv/a#k\nb=kv/b#k", "to version 3").await;
    assert_eq!([SECRET, OTHER].map(|path| vault.tokens_at(path).len()), [3, 2]);
});

sandboxed_test!(refresh_is_repeated_after_a_slow_answer_of_a_standby, async {
    let vault = FakeVault::start(|path, earlier| match (path, earlier) {
        (SECRET, 1) => Answer::Held(Box::new(version(1))),
        (SECRET, 2..) => version(2),
        (SECRET | OTHER, _) => version(1),
        _ => logs_in(path),
    })
    .await;

    // The repeated read of the other secret shows that the time for it has come.
    let answer_late = async {
        vault.wait_until(|| vault.tokens_at(OTHER).len() == 3).await;
        vault.release();
    };
    tokio::join!(refresh_until(&vault, "a=kv/a#k\nb=kv/b#k", "to version 2"), answer_late);
    assert_eq!(vault.tokens_at(SECRET).len(), 3);
});

sandboxed_test!(new_value_without_a_version_is_not_read_again, async {
    // Only the second read of `b` reaches a node that has its change. `a` shows that the repeated reads have happened.
    let vault = FakeVault::start(|path, earlier| match (path, earlier) {
        ("old/a", 2..) | ("old/b", 1) => Answer::Json(200, r#"{"data":{"k":"CANARY-new"}}"#.to_owned()),
        ("old/a" | "old/b", _) => Answer::Json(200, r#"{"data":{"k":"CANARY-old"}}"#.to_owned()),
        _ => logs_in(path),
    })
    .await;

    refresh_until(&vault, "a=old/a#k\nb=old/b#k", "Updated the files of old/a").await;
    assert_eq!(["v1/old/a", "v1/old/b"].map(|path| vault.tokens_at(path).len()), [3, 2]);
});

sandboxed_test!(lower_and_older_version_is_written_and_reported, async {
    let controller = FakeController::start().await;
    let vault = FakeVault::start(|path, earlier| {
        // A snapshot is restored. Later the secret is deleted and written again.
        let (version, day) = [(7, 20), (5, 10), (1, 30)][earlier.min(2)];
        let metadata = format!(r#"{{"version":{version},"created_time":"2026-01-{day}T00:00:00.5Z"}}"#);
        let body = format!(r#"{{"data":{{"data":{{"k":"CANARY-{version}"}},"metadata":{metadata}}}}}"#);
        if path == SECRET { Answer::Json(200, body) } else { logs_in(path) }
    })
    .await;
    let pod = Pod::new(&vault);
    let volumes = SecretVolumes::new();
    let env = volumes.variables(&[FILES, READ_OFTEN, variable(&controller.identity)]);
    let keep = pod.run(pod.init(&env).end().await.directory, &env, &["keep"]);
    assert_eq!(controller.report("204 No Content").await, "rolled-back");
    vault.wait_until(|| vault.tokens_at(SECRET).len() >= 4).await;
    let log = keep.stop().await.log;
    assert!(log.contains("from version 7 of kv/a to the older version 5"), "{log}");
    assert_eq!(["gone back", "Updated the files"].map(|words| log.matches(words).count()), [1, 2], "{log}");
});
