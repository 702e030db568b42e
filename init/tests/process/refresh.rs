//! The annotation vault-refresh. The times of its rounds are tested in src/keep/secrets/refresh.rs.

use std::path::Path;

use crate::support::fake_vault::{Answer, errors};
use crate::support::harness::{Init, sandboxed_test};
use crate::support::identity::variable;
use crate::support::rig::{KV_FILE, Rig, USER, answer, credentials};
use crate::support::secrets::CREDS;

const CHECK: &str = "sys/leases/lookup";

/// The first check finds the lease, and the second does not.
fn with_long_lease(path: &str, n: usize, value: usize) -> Answer {
    match path {
        CREDS => credentials(n, 3600),
        CHECK if n == 0 => Answer::Json(200, r#"{"data":{"ttl":3600}}"#.to_owned()),
        CHECK => errors(400, "invalid lease"),
        _ => answer(path, n, value),
    }
}

sandboxed_test!(refresh_reads_kv_and_replaces_only_a_revoked_lease, async {
    let rig = Rig::with(with_long_lease).await;
    let annotation = Path::new(&rig.pod.token_path).with_file_name("refresh");
    let files = rig.init(tempfile::tempdir().unwrap(), &[KV_FILE, USER]).await;
    rig.set(7);
    std::fs::write(&annotation, "before the start of keep").unwrap();
    let mut keep = rig.keep(files, &[KV_FILE, USER]);
    keep.wait_for_log("Updated the files of kv/a to version 7.").await;
    rig.vault.wait_for_request(CHECK).await;
    assert_eq!((rig.volumes.file("a").as_str(), rig.reads(CREDS)), ("CANARY-7", 1));

    std::fs::write(&annotation, "CANARY\n\"ü").unwrap();
    keep.wait_for_log("Updated the files of db/creds/app").await;
    assert_eq!((keep.stop().await.code, rig.reads(CHECK), rig.reads(CREDS)), (Some(0), 2, 2));
});

sandboxed_test!(refresh_of_an_approle_outlasts_an_outage, async {
    let rig = Rig::with(|path, n, _| match (path, n) {
        ("kv/data/a", 1) | (CHECK, 0) => errors(500, "internal error"),
        _ => with_long_lease(path, n, n),
    })
    .await;
    let end = rig.volumes.pushed(&rig.vault, &[KV_FILE, USER]).await.end().await;
    assert!(end.log.contains("Wrote version 0 of kv/a."), "{}", end.log);
    std::fs::write(rig.controller.identity.path().join("refresh"), "1").unwrap();
    let env = rig.volumes.variables(&[KV_FILE, USER, variable(&rig.controller.identity)]);
    let mut keep = Init::start_in(end.directory, &env, &["keep"]);
    keep.wait_for_log("Updated the files of kv/a to version 2.").await;
    keep.wait_for_log("Updated the files of db/creds/app").await;
});
