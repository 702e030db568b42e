//! ON_CHANGE=restart-containers. The first lease of each pod is short, so that its restart comes within seconds.

use std::os::unix::fs::symlink;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::objects::Objects;
use crate::service_account::LOGIN;
use crate::support::fake_vault::{Answer, PREFLIGHT, REVOKE, denied, errors};
use crate::support::harness::{End, Init, sandboxed_test};
use crate::support::identity::variable;
use crate::support::rig::{
    ACCEPTED, DELETED, KV_FILE, OFTEN, RESTART, RESTART_CONTAINERS, Rig, SEALED, USER, Variables, answer, credentials,
};
use crate::support::secrets::CREDS;

const ENV: Variables = &[KV_FILE, USER, RESTART_CONTAINERS];
const MARK: &str = ".keep-restart";
const TOKEN_REVOKED: usize = 403;
const REVOKE_LEASE: &str = "sys/leases/revoke";

fn with_one_short_lease(path: &str, n: usize, value: usize) -> Answer {
    match path {
        CREDS if value != SEALED => credentials(n, if n == 0 { 9 } else { 3600 }),
        PREFLIGHT if value == TOKEN_REVOKED => denied(),
        REVOKE_LEASE => denied(),
        "kv/data/missing" => errors(404, ""),
        _ => answer(path, n, value),
    }
}

async fn exit_for_restart(keep: Init) -> TempDir {
    let end = keep.end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(12), "restart: A secret has changed."), "{}", end.log);
    end.directory
}

/// Runs a pod until its `keep` exits. Meanwhile the KV secret changes to `value`.
async fn exited(env: Variables<'_>, value: usize) -> (Rig, TempDir) {
    let rig = Rig::with(with_one_short_lease).await;
    let keep = rig.keep(rig.init(tempfile::tempdir().unwrap(), env).await, env);
    rig.set(value);
    (rig, exit_for_restart(keep).await)
}

async fn restart(rig: &Rig, files: TempDir, env: Variables<'_>) -> End {
    let end = rig.pod.run(files, &rig.volumes.variables(env), &[]).end().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    end
}

sandboxed_test!(restart_needs_no_request_and_keeps_the_token, async {
    let env = [ENV, &[OFTEN]].concat();
    let rig = Rig::with(with_one_short_lease).await;
    let mut keep = rig.start(&env).await;
    rig.set(1);
    keep.wait_for_log("The new values of kv/a wait for the restart").await;
    let files = exit_for_restart(keep).await;
    rig.set(SEALED);
    let end = restart(&rig, files, &env).await;
    assert_eq!((rig.volumes.file("a").as_str(), rig.reads(LOGIN), end.message.as_str()), ("CANARY-1", 1, ""));
    assert!(end.file("vault-token").contains("CANARY-0"));
});

sandboxed_test!(next_keep_gives_up_the_old_lease, async {
    let (rig, files) = exited(ENV, 0).await;
    let mut keep = rig.keep(rig.init(files, ENV).await, ENV);
    keep.wait_for_log("No longer renewing the lease of db/creds/app").await;
    let end = keep.kill().await;
    let state = end.file(".keep-secrets");
    assert!(state.contains("creds/app/1") && !state.contains("creds/app/0") && !state.contains("firstReplaced"));
    assert_eq!([LOGIN, CREDS, REVOKE].map(|path| rig.reads(path)), [1, 2, 0]);

    // The mark is gone, so the next run logs in, and the next `keep` revokes the earlier token.
    let mut keep = rig.keep(rig.init(end.directory, ENV).await, ENV);
    keep.wait_for_log("Revoked a token from before the restart").await;
    assert_eq!(rig.vault.tokens_at(REVOKE), ["CANARY-0"]);
});

sandboxed_test!(approle_needs_no_controller_and_no_port, async {
    let rig = Rig::with(with_one_short_lease).await;
    let files = rig.volumes.pushed(&rig.vault, ENV).await.end().await.directory;
    let env = rig.volumes.variables(ENV);
    let files = exit_for_restart(Init::start_in(files, &env, &["keep"])).await;
    let _port = std::net::TcpListener::bind("0.0.0.0:50000").unwrap();
    let end = Init::start_in(files, &env, &[]).end().await;
    assert_eq!((end.code, rig.variables().as_str()), (Some(0), "USER='CANARY-1'\n"), "{}", end.log);
});

sandboxed_test!(deleted_secret_that_has_not_changed_stops_no_restart, async {
    let (rig, files) = exited(ENV, DELETED).await;
    rig.init(files, ENV).await;
    assert_eq!(rig.volumes.file("a"), "CANARY-0");
});

sandboxed_test!(change_that_cannot_be_written_stops_the_restart, async {
    let rig = Rig::with(|path, n, value| match path {
        "kv/data/a" if n > 0 => Answer::Json(200, r#"{"data":{"data":{"other":""}}}"#.to_owned()),
        _ => with_one_short_lease(path, n, value),
    })
    .await;
    let keep = rig.start(ENV).await;
    while !rig.controller.report(ACCEPTED).await.contains("failure=not-written") {}
    assert_eq!(keep.stop().await.code, Some(0));
});

fn edit_mark(files: &Path, key: &str, value: Value) {
    let mut mark: Value = serde_json::from_slice(&std::fs::read(files.join(MARK)).unwrap()).unwrap();
    mark[key] = value;
    std::fs::write(files.join(MARK), mark.to_string()).unwrap();
}

sandboxed_test!(mark_counts_only_with_its_own_valid_files, async {
    let (rig, mut files) = exited(ENV, 0).await;
    let saved = [MARK, "vault-token"].map(|name| (name, std::fs::read(files.path().join(name)).unwrap()));
    let damages: [&dyn Fn(&Path); 7] = [
        &|files| edit_mark(files, "volumesVersion", json!("other")),
        &|files| edit_mark(files, "bootId", json!("other")),
        &|files| edit_mark(files, "validUntil", json!({"secs": 1, "nanos": 0})),
        &|files| std::fs::write(files.join(MARK), "{").unwrap(),
        &|files| std::fs::write(files.join("vault-token"), "").unwrap(),
        &|files| {
            std::fs::rename(files.join(MARK), files.join("a")).and_then(|()| symlink("a", files.join(MARK))).unwrap();
        },
        &|_| std::fs::remove_file(rig.volumes.path("..data/a")).unwrap(),
    ];
    // This login fails before it changes a file.
    let env = rig.volumes.variables(&[KV_FILE, USER, ("VAULT_AUTH_TOKEN_PATH", "/none")]);
    for (index, damage) in damages.iter().enumerate() {
        damage(files.path());
        let end = rig.pod.run(files, &env, &[]).end().await;
        assert_eq!(end.code, Some(11), "{index}: {}", end.log);
        files = end.directory;
        for (name, content) in &saved {
            std::fs::remove_file(files.path().join(name)).unwrap();
            std::fs::write(files.path().join(name), content).unwrap();
        }
    }
});

sandboxed_test!(edit_reaches_a_variable_or_leaves_the_files, async {
    let objects = Objects::new("first ${vault:kv/a#k}");
    let env = objects.variables(&[USER, RESTART_CONTAINERS, ("SECRET_RESOLVE", "secret/a")]);
    let (rig, mut files) = exited(&env, 1).await;
    let mark = std::fs::read(files.path().join(MARK)).unwrap();
    for (text, value, is_applied) in [
        ("first ${vault:kv/a#k}", SEALED, true),
        ("${vault:kv/missing#k}", 1, false),
        ("${vault:kv/a#k", 1, false),
        ("second ${vault:kv/a#k}", SEALED, false),
    ] {
        objects.edit("a", &[("config", text)]);
        rig.set(value);
        let end = restart(&rig, files, &env).await;
        assert_eq!(end.message.contains("edit-not-applied="), !is_applied, "{text}");
        assert_eq!(rig.variables(), "USER='CANARY-1'\nVAULT_KEY_0='first CANARY-1'\n");
        assert!(end.file("vault-token").contains("CANARY-0") && end.file(".keep-secrets").contains("creds/app/1"));
        files = end.directory;
        std::fs::write(files.path().join(MARK), &mark).unwrap();
    }
    assert_eq!(rig.vault.tokens_at(REVOKE), ["CANARY-1"]);
    rig.set(2);
    restart(&rig, files, &env).await;
    assert!(rig.variables().contains("second CANARY-2") && objects.copy("config") == "second CANARY-2");
});

sandboxed_test!(second_run_tries_a_login_and_keeps_the_files, async {
    let (rig, files) = exited(ENV, 1).await;
    rig.set(DELETED);
    rig.init(rig.init(files, ENV).await, ENV).await;
    assert_eq!((rig.reads(LOGIN), rig.volumes.file("a").as_str()), (2, "CANARY-1"));
});

sandboxed_test!(keep_stays_in_a_pod_that_is_being_deleted, async {
    let rig = Rig::with(with_one_short_lease).await;
    let mut keep = rig.start(&[ENV, &[OFTEN]].concat()).await;
    rig.vault.wait_until(|| rig.reads("kv/data/a") > 1).await;
    assert_eq!(keep.exec(&["ready", "--terminating"]).await.code, Some(0));
    keep.wait_for_log("the pod is being deleted").await;
    rig.set(1);
    keep.wait_for_log("Updated the files of kv/a").await;
    assert_eq!(keep.stop().await.code, Some(0));
});

sandboxed_test!(old_kubelet_is_reported_after_the_second_exit, async {
    let (rig, files) = exited(ENV, 0).await;
    let files = exit_for_restart(rig.keep(files, ENV)).await;
    let mut keep = rig.keep(files, &[ENV, &[variable(&rig.controller.identity)]].concat());
    keep.wait_for_log("restarted only this container").await;
    while !rig.controller.report(ACCEPTED).await.contains("failure=not-restarted") {}
    assert_eq!(rig.reads(REVOKE) + rig.reads(REVOKE_LEASE), 0);
});

sandboxed_test!(token_that_the_application_has_revoked_is_replaced, async {
    let env = [ENV, &[("BARE_TOKEN", "true")]].concat();
    let (rig, files) = exited(&env, 0).await;
    let mark = std::fs::read(files.path().join(MARK)).unwrap();
    rig.set(SEALED);
    let end = restart(&rig, files, &env).await;
    assert!(end.log.contains("The files have version 0 of kv/a.") && rig.reads(LOGIN) == 1, "{}", end.log);
    std::fs::write(end.directory.path().join(MARK), mark).unwrap();
    rig.set(TOKEN_REVOKED);
    assert_eq!(restart(&rig, end.directory, &env).await.file("token"), "CANARY-1");
});

sandboxed_test!(unreadable_secret_stops_no_restart_after_sigkill, async {
    let (rig, files) = exited(ENV, DELETED).await;
    exit_for_restart(rig.keep(files, ENV)).await;
});

sandboxed_test!(backup_does_not_publish_the_target_of_a_link, async {
    let (rig, files) = exited(ENV, 0).await;
    // A second run with the same mark logs in, and restores the backup after its failure.
    let files = restart(&rig, files, ENV).await.directory;
    std::os::unix::fs::symlink(&rig.pod.token_path, files.path().join("ca.crt")).unwrap();
    rig.set(DELETED);
    let end = restart(&rig, files, ENV).await;
    assert!(end.log.contains("Cannot read kv/a") && !end.files().contains(&"ca.crt".to_owned()), "{}", end.log);
});

sandboxed_test!(plain_value_stays_if_it_becomes_a_reference, async {
    let objects = Objects::new("plain");
    let env = objects.variables(&[USER, RESTART_CONTAINERS, ("SECRET_RESOLVE", "secret/a")]);
    let (rig, files) = exited(&env, 1).await;

    objects.edit("a", &[("config", "vault:kv/a#k")]);
    rig.set(SEALED);
    restart(&rig, files, &env).await;
    assert_eq!(rig.variables(), "USER='CANARY-1'\nVAULT_KEY_0='plain'\n");
});

sandboxed_test!(no_restart_gives_a_reference_as_text, async {
    // The file of variables cannot hold this value, so the kubelet takes it from the Secret.
    let objects = Objects::new("it's");
    let env = objects.variables(&[USER, RESTART_CONTAINERS, ("SECRET_RESOLVE", "secret/a")]);
    let (rig, files) = exited(&env, 1).await;

    objects.edit("a", &[("config", "vault:kv/missing#k")]);
    let end = rig.pod.run(files, &rig.volumes.variables(&env), &[]).end().await;
    assert!(end.code == Some(2) && end.message.contains("put a reference into secret/a, key config"), "{}", end.log);
});

sandboxed_test!(keep_does_not_restart_into_a_reference, async {
    let objects = Objects::new("it's");
    let env = objects.variables(&[USER, RESTART_CONTAINERS, ("SECRET_RESOLVE", "secret/a")]);
    let rig = Rig::with(with_one_short_lease).await;
    let files = rig.init(tempfile::tempdir().unwrap(), &env).await;
    objects.edit("a", &[("config", "vault:kv/a#k")]);

    let mut keep = rig.keep(files, &env);
    keep.wait_for_log("the containers do not restart").await;
    assert_eq!(keep.stop().await.code, Some(0));
});

sandboxed_test!(pod_with_rolling_restarts_restarts_in_place_only_when_it_is_told, async {
    let env = [KV_FILE, OFTEN, RESTART];
    let rig = Rig::new().await;
    let keep = rig.start(&env).await;
    rig.set(1);

    // The second report shows that the sidecar still runs.
    assert!(rig.controller.report(ACCEPTED).await.contains("outdated"));
    rig.controller.report(&format!("{ACCEPTED}\r\nkubernetes-vault-restart-in-place: now")).await;

    restart(&rig, exit_for_restart(keep).await, &env).await;
    assert_eq!((rig.volumes.file("a").as_str(), rig.reads(LOGIN)), ("CANARY-1", 1));
});
