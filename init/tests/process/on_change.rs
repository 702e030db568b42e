//! ON_CHANGE, and the reports of `keep`. When it sends them is tested in src/keep/.

use tempfile::TempDir;

use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault, RENEW, denied, errors, lease};
use crate::support::harness::{Init, post, push_body, sandboxed_test};
use crate::support::identity::variable;
use crate::support::secrets::{SecretVolumes, engines, kv};

const FILES: [(&str, &str); 2] = [("SECRET_FILES", "a=kv/a#k"), ("SECRET_REFRESH_INTERVAL", "1s")];
const ACCEPTED: &str = "204 No Content";

/// A pod whose init container has run. `secret` gets the number of earlier reads.
async fn started(secret: fn(usize) -> Answer) -> (FakeVault, SecretVolumes, TempDir) {
    let vault = FakeVault::start(move |path, n| match path {
        "kv/data/a" => secret(n),
        RENEW => lease(3600),
        _ => engines(path),
    })
    .await;

    let volumes = SecretVolumes::new();
    let credentials = volumes.pushed(&vault, &FILES).await.end().await.directory;
    (vault, volumes, credentials)
}

fn changes_once(reads: usize) -> Answer {
    kv(if reads == 0 { "CANARY-1" } else { "CANARY-2" })
}

fn keep(volumes: &SecretVolumes, credentials: TempDir, more: &[(&str, &str)]) -> Init {
    Init::start_in(credentials, &volumes.variables(&[&FILES, more].concat()), &["keep"])
}

sandboxed_test!(change_is_reported_also_after_sigkill, async {
    let controller = FakeController::start().await;
    let (vault, volumes, mut credentials) = started(changes_once).await;
    for _ in 0..2 {
        let keep = keep(&volumes, credentials, &[variable(&controller.identity), ("ON_CHANGE", "restart")]);
        assert_eq!(controller.report(ACCEPTED).await, "outdated");
        credentials = keep.kill().await.directory;
    }
    // After a restart of the node, the application has the new value.
    let mut init = Init::start_in(credentials, &volumes.variables(&FILES), &[]);
    init.wait_for_log("Listening").await;
    post(push_body(&vault.address(), "")).await;
    assert!(!init.end().await.files().contains(&".keep-known-version".to_owned()));
});

sandboxed_test!(failure_and_its_end_are_reported, async {
    let controller = FakeController::start().await;
    let (_vault, volumes, credentials) = started(|n| if (1..12).contains(&n) { denied() } else { kv("CANARY") }).await;
    let _keep = keep(&volumes, credentials, &[variable(&controller.identity)]);
    assert_eq!(controller.report(ACCEPTED).await, "failure=refused");
    assert_eq!(controller.report(ACCEPTED).await, "recovered");
});

sandboxed_test!(refused_report_is_logged_and_files_are_updated, async {
    let controller = FakeController::start().await;
    let (_vault, volumes, credentials) = started(changes_once).await;
    let mut keep = keep(&volumes, credentials, &[variable(&controller.identity), ("ON_CHANGE", "restart")]);
    controller.report("400 Bad Request\r\ncontent-length: 0").await;
    keep.wait_for_log("Cannot report to the controller").await;
    keep.wait_for_log("Updated the files").await;
    assert_eq!((volumes.file("a").as_str(), keep.stop().await.code), ("CANARY-2", Some(0)));
});

sandboxed_test!(reload_is_repeated_and_follows_no_redirect, async {
    let application = FakeVault::start(|_, n| match n {
        0 => errors(500, "not now"),
        1 => Answer::Redirect(307, "/other".to_owned()),
        _ => Answer::Json(200, String::new()),
    })
    .await;
    let url = format!("{}/-/reload?a=b", application.address());
    let (_vault, volumes, credentials) = started(changes_once).await;
    let mut first = keep(&volumes, credentials, &[("ON_CHANGE", &url)]);
    first.wait_for_log("it answers 500").await;
    let mut second = keep(&volumes, first.kill().await.directory, &[("ON_CHANGE", &url)]);
    second.wait_for_log("it answers 307").await;
    second.wait_for_log("has reloaded its files").await;
    let seen = application.seen();
    let requests: Vec<_> = seen.iter().map(|one| [&*one.method, &one.target, &one.body, &one.token]).collect();
    assert_eq!(requests, [["POST", "/-/reload?a=b", "", ""]; 3]);
});
