//! Volumes for secrets, and the answers of Vault's secrets engines.

use std::path::PathBuf;

use tempfile::TempDir;

use super::fake_vault::{Answer, FakeVault, errors, good};
use super::harness::{End, Init, names, post, push_body};

pub(crate) const MOUNTS: &str = "sys/internal/ui/mounts/";
pub(crate) const CREDS: &str = "db/creds/app";
pub(crate) const LEASE_ID: &str = "db/creds/app/lease-1";

/// A Vault with the mounts `kv` (version 2), `old` (version 1), `db` and `pki`.
pub(crate) fn engines(path: &str) -> Answer {
    let data = |data: &str| Answer::Json(200, format!(r#"{{"lease_id":"","lease_duration":0,"data":{data}}}"#));
    if let Some((_, path)) = path.split_once(MOUNTS) {
        return match path.split('/').next().unwrap() {
            "kv" => data(r#"{"path":"kv/","type":"kv","options":{"version":"2"}}"#),
            "old" => data(r#"{"path":"old/","type":"kv","options":null}"#),
            "db" => data(r#"{"path":"db/","type":"database"}"#),
            "pki" => data(r#"{"path":"pki/","type":"pki"}"#),
            _ => errors(403, "preflight capability check returned 403, please ensure client's policies grant access"),
        };
    }

    match path {
        CREDS => Answer::Json(
            200,
            format!(
                r#"{{"lease_id":"{LEASE_ID}","lease_duration":86400,"renewable":true,
                    "data":{{"username":"CANARY-user","password":"CANARY-password"}}}}"#
            ),
        ),
        "pki/issue/app" => Answer::WithHeaders(
            200,
            &[("date", "Thu, 01 Jan 1970 00:00:00 GMT")],
            r#"{"data":{"certificate":"LEAF","ca_chain":["CA"],"private_key":"CANARY-key","expiration":7200}}"#.into(),
        ),
        _ if path.contains("kv/data/") => kv(&format!("CANARY-{path}")),
        _ if path.starts_with("old/") => data(r#"{"k":"CANARY-old"}"#),
        _ => good(path),
    }
}

/// A KV secret with the key `k`.
pub(crate) fn kv(value: &str) -> Answer {
    Answer::Json(200, format!(r#"{{"data":{{"data":{{"k":"{value}"}},"metadata":{{"version":1}}}}}}"#))
}

/// The volumes of one pod.
pub(crate) struct SecretVolumes {
    pub(crate) files: TempDir,
    pub(crate) env: TempDir,
}

impl SecretVolumes {
    pub(crate) fn new() -> Self {
        Self { files: tempfile::tempdir().unwrap(), env: tempfile::tempdir().unwrap() }
    }

    /// `more`, and the variables that name the volumes.
    pub(crate) fn variables<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        let [files, env] = [&self.files, &self.env].map(|directory| directory.path().to_str().unwrap());
        [&[("SECRETS_PATH", files), ("SECRET_ENV_PATH", env)], more].concat()
    }

    /// Starts an init container, which accepts the push `attempt=a1`.
    pub(crate) async fn pushed(&self, vault: &FakeVault, env: &[(&str, &str)]) -> Init {
        let init = Init::listening(&self.variables(env)).await;
        let reply = post(push_body(&vault.address(), r#","attempt":"a1""#)).await;
        assert_eq!((reply.status, reply.body.as_str()), (200, "attempt=a1"));
        init
    }

    pub(crate) async fn deliver(&self, vault: &FakeVault, files: &str) -> End {
        self.pushed(vault, &[("SECRET_FILES", files)]).await.end().await
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    pub(crate) fn file(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    /// Checks that the init container has failed after the push, and has left no file.
    #[track_caller]
    pub(crate) fn assert_failed(&self, end: &End, code: i32, message: &str) {
        assert_eq!(end.code, Some(code), "{}", end.log);
        assert!(end.message.starts_with("attempt=a1\n") && end.message.contains(message), "{}", end.message);
        assert_eq!([end.files(), names(self.files.path()), names(self.env.path())].concat(), [""; 0]);
    }
}
