//! A pod with `keep`, a Vault whose secrets change, and a controller.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tempfile::TempDir;

use super::fake_controller::FakeController;
use super::fake_vault::{Answer, FakeVault, RENEW, errors, lease};
use super::harness::Init;
use super::identity::variable;
use super::secrets::{CREDS, SecretVolumes, engines};
use crate::service_account::{LOGIN, Pod};

pub(crate) type Variables<'a> = &'a [(&'a str, &'a str)];

pub(crate) const ACCEPTED: &str = "204 No Content";
pub(crate) const UNDER_WAY: &str = "204 No Content\r\nkubernetes-vault-restart: under-way";
pub(crate) const KV_FILE: (&str, &str) = ("SECRET_FILES", "a=kv/a#k");
pub(crate) const USER: (&str, &str) = ("SECRET_ENV", "app/USER=db/creds/app#username");
pub(crate) const OFTEN: (&str, &str) = ("SECRET_REFRESH_INTERVAL", "1s");
pub(crate) const RESTART: (&str, &str) = ("ON_CHANGE", "restart");
pub(crate) const RESTART_CONTAINERS: (&str, &str) = ("ON_CHANGE", "restart-containers");
pub(crate) const DELETED: usize = usize::MAX;
pub(crate) const SEALED: usize = usize::MAX - 1;

/// A pod that logs in with its service account. Its database credentials last six seconds.
pub(crate) struct Rig {
    pub(crate) vault: FakeVault,
    pub(crate) pod: Pod,
    pub(crate) volumes: SecretVolumes,
    pub(crate) controller: FakeController,
    /// The number in the KV secret, which is also its version.
    value: Arc<AtomicUsize>,
}

pub(crate) fn answer(path: &str, n: usize, value: usize) -> Answer {
    let json = |body| Answer::Json(200, body);
    match path {
        _ if value == SEALED => errors(503, "Vault is sealed"),
        LOGIN => json(format!(r#"{{"auth":{{"client_token":"CANARY-{n}","accessor":"a","lease_duration":3600}}}}"#)),
        RENEW => lease(3600),
        CREDS => credentials(n, 6),
        "db/token" => json(format!(r#"{{"data":{{"token":"CANARY-{n}","ttl":86400}}}}"#)),
        "kv/data/a" if value == DELETED => errors(404, ""),
        "kv/data/a" => json(format!(
            r#"{{"data":{{"data":{{"k":"CANARY-{value}"}},"metadata":{{"version":{value},"created_time":"2030-01-01T00:00:00Z"}}}}}}"#
        )),
        _ => engines(path),
    }
}

pub(crate) fn credentials(n: usize, ttl: u32) -> Answer {
    Answer::Json(
        200,
        format!(r#"{{"lease_id":"{CREDS}/{n}","lease_duration":{ttl},"data":{{"username":"CANARY-{n}"}}}}"#),
    )
}

impl Rig {
    pub(crate) async fn new() -> Self {
        Self::with(answer).await
    }

    pub(crate) async fn with(script: fn(&str, usize, usize) -> Answer) -> Self {
        let value = Arc::new(AtomicUsize::new(0));
        let shared = Arc::clone(&value);
        let vault = FakeVault::start(move |path, n| script(path, n, shared.load(Ordering::Relaxed))).await;
        let controller = FakeController::start().await;
        Self { pod: Pod::new(&vault), vault, volumes: SecretVolumes::new(), controller, value }
    }

    pub(crate) async fn init(&self, credentials: TempDir, env: Variables<'_>) -> TempDir {
        let end = self.pod.run(credentials, &self.volumes.variables(env), &[]).end().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        end.directory
    }

    pub(crate) fn keep(&self, credentials: TempDir, env: Variables<'_>) -> Init {
        self.pod.run(credentials, &self.volumes.variables(env), &["keep"])
    }

    /// The init container, and then `keep`, which reports.
    pub(crate) async fn start(&self, env: Variables<'_>) -> Init {
        let env = [env, &[variable(&self.controller.identity)]].concat();
        self.keep(self.init(tempfile::tempdir().unwrap(), &env).await, &env)
    }

    /// Reads the file as the kubelet does when it starts the container.
    pub(crate) fn variables(&self) -> String {
        std::fs::read_to_string(self.volumes.env.path().join("app.env")).unwrap()
    }

    pub(crate) fn set(&self, value: usize) {
        self.value.store(value, Ordering::Relaxed);
    }

    pub(crate) fn reads(&self, path: &str) -> usize {
        self.vault.tokens_at(&format!("/v1/{path}")).len()
    }
}
