//! What `keep` does with ON_CHANGE=restart and restart-containers. Its times are tested in src/keep/.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tempfile::TempDir;

use crate::service_account::{LOGIN, Pod};
use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault, RENEW, REVOKE, denied, errors, lease};
use crate::support::harness::{Init, sandboxed_test};
use crate::support::identity::variable;
use crate::support::secrets::{CREDS, SecretVolumes, engines, kv};

type Variables<'a> = &'a [(&'a str, &'a str)];

const ACCEPTED: &str = "204 No Content";
const UNDER_WAY: &str = "204 No Content\r\nkubernetes-vault-restart: under-way";
const KV_FILE: (&str, &str) = ("SECRET_FILES", "a=kv/a#k");
const USER: (&str, &str) = ("SECRET_ENV", "app/USER=db/creds/app#username");
const OFTEN: (&str, &str) = ("SECRET_REFRESH_INTERVAL", "1s");
const RESTART: (&str, &str) = ("ON_CHANGE", "restart");
const RESTART_CONTAINERS: (&str, &str) = ("ON_CHANGE", "restart-containers");
const DELETED: usize = usize::MAX;

/// A pod that logs in with its service account. Its database credentials last four seconds.
struct Rig {
    vault: FakeVault,
    pod: Pod,
    volumes: SecretVolumes,
    controller: FakeController,
    /// Of the KV secret.
    value: Arc<AtomicUsize>,
}

fn answer(path: &str, n: usize, value: usize) -> Answer {
    let json = |body| Answer::Json(200, body);
    match path {
        LOGIN => json(format!(r#"{{"auth":{{"client_token":"CANARY-{n}","accessor":"a","lease_duration":3600}}}}"#)),
        RENEW => lease(3600),
        CREDS => json(format!(r#"{{"lease_id":"{CREDS}/{n}","lease_duration":4,"data":{{"username":"CANARY-{n}"}}}}"#)),
        "db/token" => json(format!(r#"{{"data":{{"token":"CANARY-{n}","ttl":86400}}}}"#)),
        "kv/data/a" if value == DELETED => errors(404, ""),
        "kv/data/a" => kv(&format!("CANARY-{value}")),
        _ => engines(path),
    }
}

impl Rig {
    async fn new() -> Self {
        Self::with(answer).await
    }

    async fn with(script: fn(&str, usize, usize) -> Answer) -> Self {
        let value = Arc::new(AtomicUsize::new(0));
        let shared = Arc::clone(&value);
        let vault = FakeVault::start(move |path, n| script(path, n, shared.load(Ordering::Relaxed))).await;
        let controller = FakeController::start().await;
        Self { pod: Pod::new(&vault), vault, volumes: SecretVolumes::new(), controller, value }
    }

    async fn init(&self, credentials: TempDir, env: Variables<'_>) -> TempDir {
        let end = self.pod.run(credentials, &self.volumes.variables(env), &[]).end().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        end.directory
    }

    fn keep(&self, credentials: TempDir, env: Variables<'_>) -> Init {
        self.pod.run(credentials, &self.volumes.variables(env), &["keep"])
    }

    /// The init container, and then `keep`, which reports.
    async fn start(&self, env: Variables<'_>) -> Init {
        let env = [env, &[variable(&self.controller.identity)]].concat();
        self.keep(self.init(tempfile::tempdir().unwrap(), &env).await, &env)
    }

    fn set(&self, value: usize) {
        self.value.store(value, Ordering::Relaxed);
    }

    fn reads(&self, path: &str) -> usize {
        self.vault.tokens_at(path).len()
    }
}

sandboxed_test!(files_wait_while_a_restart_is_under_way, async {
    let rig = Rig::new().await;
    let mut keep = rig.start(&[KV_FILE, OFTEN, RESTART]).await;
    rig.set(1);
    for head in [UNDER_WAY, ACCEPTED] {
        assert_eq!(rig.controller.report(head).await, "outdated");
        assert_eq!(rig.volumes.file("a"), "CANARY-0");
    }
    keep.wait_for_log("Updated the files").await;
    assert_eq!(rig.volumes.file("a"), "CANARY-1");
});

sandboxed_test!(value_that_is_changed_back_withdraws_the_report, async {
    let rig = Rig::new().await;
    let _keep = rig.start(&[("SECRET_ENV", "app/A=kv/a#k"), OFTEN, RESTART]).await;
    for (value, report) in [(1, "outdated"), (0, ""), (2, "outdated")] {
        rig.set(value);
        assert_eq!(rig.controller.report(UNDER_WAY).await, report);
    }
});

sandboxed_test!(deleted_value_is_noticed_before_the_next_refresh, async {
    let rig = Rig::new().await;
    let _keep = rig.start(&[KV_FILE, USER, RESTART]).await;
    assert!(rig.controller.report(UNDER_WAY).await.starts_with("outdated&replaced"));
    rig.set(DELETED);
    while !rig.controller.report(UNDER_WAY).await.contains("failure=refused") {}
});

sandboxed_test!(token_and_lease_of_an_init_container_cause_no_restart, async {
    let rig = Rig::new().await;
    let variables = ("SECRET_ENV", "migrate/USER=db/creds/app#username\napp/TOKEN=db/token#token");
    let env = [KV_FILE, variables, OFTEN, RESTART, ("INIT_CONTAINERS", "migrate")];
    let mut keep = rig.start(&env).await;
    keep.wait_for_log("Updated the files of db/creds/app").await;
    // If `keep` is killed before it has noted that, it asks for a restart to be safe.
    let generation = std::fs::read_link(rig.volumes.env.path().join("..data")).unwrap().display().to_string();
    while !std::fs::read_to_string(keep.path(".keep-known-version")).unwrap().contains(&generation) {
        tokio::task::yield_now().await;
    }
    let env = [&env[..], &[variable(&rig.controller.identity)]].concat();
    let mut keep = rig.keep(keep.kill().await.directory, &env);
    keep.wait_for_log("Updated the files of db/creds/app").await;
    rig.set(DELETED);
    assert_eq!(rig.controller.report(ACCEPTED).await, "failure=refused");
    assert_eq!(rig.reads("db/token"), 1);
});

sandboxed_test!(expiry_of_the_first_credentials_outlasts_sigkill, async {
    let rig = Rig::with(|path, n, value| if path == CREDS && n > 1 { denied() } else { answer(path, n, value) }).await;
    let keep = rig.start(&[USER]).await;
    assert!(rig.controller.report(ACCEPTED).await.contains("replaced-expires-in"));
    let _keep = rig.keep(keep.kill().await.directory, &[USER, variable(&rig.controller.identity)]);
    assert!(rig.controller.report(ACCEPTED).await.contains("replaced-expires-in"));
});

sandboxed_test!(file_with_sub_path_counts_like_a_variable, async {
    let rig = Rig::new().await;
    let _keep = rig.start(&[("SECRET_FILES", "a=db/creds/app#username"), ("POD_MOUNTS", "app:vault-secrets:a")]).await;
    assert!(rig.controller.report(ACCEPTED).await.starts_with("replaced-expires-in"));
});

sandboxed_test!(credentials_count_until_a_reload_succeeds, async {
    let rig = Rig::new().await;
    let application = FakeVault::start(|_, n| if n < 2 { denied() } else { Answer::Json(200, String::new()) }).await;
    let _keep = rig.start(&[("SECRET_FILES", "a=db/creds/app#username"), ("ON_CHANGE", &application.address())]).await;
    assert!(rig.controller.report(ACCEPTED).await.contains("replaced-expires-in"));
    while rig.controller.report(ACCEPTED).await.contains("replaced-expires-in") {}
});

sandboxed_test!(containers_restart_without_a_controller_and_leave_no_token, async {
    // The first check of the login fails.
    let rig = Rig::with(|path, n, value| if (path, n) == (LOGIN, 1) { denied() } else { answer(path, n, value) }).await;
    let env = [KV_FILE, USER, RESTART_CONTAINERS];
    let keep = rig.keep(rig.init(tempfile::tempdir().unwrap(), &env).await, &env);
    rig.set(1);
    let end = keep.end().await;
    assert_eq!((end.code, end.message.as_str()), (Some(12), "restart: A secret has changed."), "{}", end.log);
    assert!(end.log.contains("not restarted yet") && rig.reads("kv/data/a") == 3, "{}", end.log);
    assert_eq!((rig.volumes.file("a").as_str(), rig.reads(REVOKE)), ("CANARY-0", 0));

    let mut keep = rig.keep(rig.init(end.directory, &env).await, &env);
    // Each of these would lead to a restart within a second, but the last one is too recent.
    for _ in 0..3 {
        keep.wait_for_log("Updated the files of db/creds/app").await;
    }
    let mut revoked = rig.vault.tokens_at(REVOKE);
    revoked.sort();
    assert_eq!((revoked, rig.volumes.file("a")), (vec!["CANARY-0".into(), "CANARY-2".into()], "CANARY-1".into()));
});

sandboxed_test!(old_kubelet_is_reported_and_costs_no_token, async {
    let rig = Rig::new().await;
    let env = [KV_FILE, USER, RESTART_CONTAINERS];
    let end = rig.keep(rig.init(tempfile::tempdir().unwrap(), &env).await, &env).end().await;
    assert_eq!(end.code, Some(12), "{}", end.log);
    rig.set(1);
    let mut keep = rig.keep(end.directory, &[&env[..], &[variable(&rig.controller.identity)]].concat());
    while !rig.controller.report(ACCEPTED).await.contains("failure=not-restarted") {}
    keep.wait_for_log("restarted only this container").await;
    assert_eq!(rig.reads(REVOKE), 0);
});

sandboxed_test!(approle_restarts_only_after_an_accepted_report, async {
    let rig = Rig::new().await;
    let credentials = rig.volumes.pushed(&rig.vault, &[USER]).await.end().await.directory;
    let env = rig.volumes.variables(&[USER, RESTART_CONTAINERS, variable(&rig.controller.identity)]);
    let mut keep = Init::start_in(credentials, &env, &["keep"]);
    let refuse = async {
        loop {
            rig.controller.report("403 Forbidden\r\ncontent-length: 0").await;
        }
    };
    tokio::select! {
        _ = keep.wait_for_log("The controller refuses the pod") => {}
        () = refuse => {}
    }
    let accept = async {
        loop {
            assert!(!rig.controller.report(ACCEPTED).await.contains("outdated"));
        }
    };
    tokio::select! {
        end = keep.end() => assert_eq!(end.code, Some(12), "{}", end.log),
        () = accept => {}
    }
});
