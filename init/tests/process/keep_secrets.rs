//! `keep` and `ready` with secrets, after a real run of the init container. The schedule is tested in
//! src/keep/tests/.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{Answer, FakeVault, LOOKUP, RENEW, REVOKE, denied, errors, lease};
use crate::support::harness::{
    CLIENT_TOKEN, End, Init, files_with_token, make_first_renewal_due, push_body, sandboxed_test,
};
use crate::support::identity::variable;
use crate::support::secrets::{CREDS, SecretVolumes, engines};

const RENEW_LEASE: &str = "sys/leases/renew";
const USER: &str = "user=db/creds/app#username";
/// The first renewals come within this interval.
const RENEW_SOON: (&str, &str) = ("TOKEN_CHECK_INTERVAL", "1s");
const STATE: &str = ".keep-secrets";

fn json(body: String) -> Answer {
    Answer::Json(200, body)
}

/// The n-th credentials.
fn creds(n: usize, ttl: u32) -> Answer {
    json(format!(
        r#"{{"lease_id":"{CREDS}/{n}","lease_duration":{ttl},"renewable":true,"data":{{"username":"CANARY-{n}"}}}}"#
    ))
}

fn renewed(ttl: u32) -> Answer {
    json(format!(r#"{{"lease_duration":{ttl}}}"#))
}

/// As in KV version 1, `lease_duration` is not a lease.
fn unleased(data: &str) -> Answer {
    json(format!(r#"{{"lease_id":"","lease_duration":1,"data":{{{data}}}}}"#))
}

/// A pod whose init container has delivered its secrets.
struct Pod {
    vault: FakeVault,
    volumes: SecretVolumes,
    env: Vec<(&'static str, &'static str)>,
}

impl Pod {
    /// `script` answers for secrets and leases. Returns the credentials volume too.
    async fn start(env: &[(&'static str, &'static str)], script: fn(&str, usize) -> Option<Answer>) -> (Self, TempDir) {
        let other = |path: &str| match path {
            RENEW => lease(21_600),
            LOOKUP => json(r#"{"data":{"ttl":21600}}"#.to_owned()),
            _ => engines(path),
        };

        let vault = FakeVault::start(move |path, n| script(path, n).unwrap_or_else(|| other(path))).await;
        let volumes = SecretVolumes::new();
        let end = volumes.pushed(&vault, env).await.end().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        (Self { vault, volumes, env: env.to_vec() }, end.directory)
    }

    fn run(&self, credentials: TempDir, more: &[(&str, &str)], args: &[&str]) -> Init {
        Init::start_in(credentials, &self.volumes.variables(&[&self.env, more].concat()), args)
    }

    fn keep(&self, credentials: TempDir) -> Init {
        self.run(credentials, &[], &["keep"])
    }

    async fn ready(&self, credentials: TempDir) -> End {
        self.run(credentials, &[], &["ready"]).end().await
    }

    fn file(&self, name: &str) -> String {
        self.volumes.file(name)
    }

    /// The bodies of the requests to `path`.
    fn bodies(&self, path: &str) -> Vec<String> {
        self.vault
            .seen()
            .into_iter()
            .filter(|seen| seen.target == format!("/v1/{path}"))
            .map(|seen| seen.body)
            .collect()
    }
}

sandboxed_test!(lease_is_taken_over_also_after_sigkill, async {
    let (pod, mut credentials) = Pod::start(&[("SECRET_FILES", USER), RENEW_SOON], |path, n| match path {
        CREDS => Some(creds(n, 3600)),
        RENEW_LEASE => Some(renewed(3600)),
        _ => None,
    })
    .await;
    for _ in 0..2 {
        let mut keep = pod.keep(credentials);
        keep.wait_for_log("Renewed the lease of db/creds/app for 3600 s").await;
        let end = keep.kill().await;
        assert!(!end.log.contains("level=error") && !end.file(STATE).contains("CANARY-0"), "{}", end.log);
        assert_eq!(end.directory.path().join(STATE).metadata().unwrap().permissions().mode() & 0o777, 0o400);
        credentials = end.directory;
    }
    assert_eq!(pod.bodies(RENEW_LEASE), [r#"{"lease_id":"db/creds/app/0"}"#; 2]);
    assert_eq!((pod.bodies(CREDS).len(), pod.file("user").as_str()), (1, "CANARY-0"));
    let end = pod.ready(credentials).await;
    assert_eq!(end.code, Some(0), "{}", end.out);

    // The leases end with the token.
    let mut keep = pod.keep(end.directory);
    keep.wait_for_log("Renewed the lease").await;
    let end = keep.stop().await;
    assert_eq!((end.code, pod.vault.tokens_at(REVOKE)), (Some(0), vec![CLIENT_TOKEN.to_owned()]));
    assert!(!end.file(STATE).contains(CLIENT_TOKEN));
});

sandboxed_test!(ending_lease_is_replaced_in_files_and_variables, async {
    let at_maximum_ttl: fn(&str, usize) -> _ = |path, n| match path {
        CREDS => Some(creds(n, 3600)),
        RENEW_LEASE => Some(renewed(2000)),
        _ => None,
    };
    let revoked: fn(&str, usize) -> _ = |path, n| match path {
        CREDS => Some(creds(n, 3600)),
        RENEW_LEASE => Some(errors(400, "lease not found")),
        _ => None,
    };
    for (script, has_expired) in [(at_maximum_ttl, false), (revoked, true)] {
        let env = [("SECRET_FILES", USER), ("SECRET_ENV", "shop/USER=db/creds/app#username"), RENEW_SOON];
        let (pod, credentials) = Pod::start(&env, script).await;
        let mut keep = pod.keep(credentials);
        keep.wait_for_log("Updated the files of db/creds/app").await;
        let variables = std::fs::read_to_string(pod.volumes.env.path().join("shop.env")).unwrap();
        assert_eq!((pod.file("user").as_str(), variables.as_str()), ("CANARY-1", "USER='CANARY-1'\n"));
        assert_eq!(keep.stop().await.log.contains("has expired or was revoked"), has_expired);
        assert_eq!(pod.bodies(CREDS).len(), 2);
    }
});

sandboxed_test!(revoked_owner_leads_to_a_call_and_new_credentials, async {
    let controller = FakeController::start().await;
    let (pod, credentials) = Pod::start(&[("SECRET_FILES", USER), RENEW_SOON], |path, n| match (path, n) {
        ("auth/approle/login", 1) => {
            Some(json(r#"{"auth":{"client_token":"hvs.CANARY-2","lease_duration":3600,"renewable":true}}"#.to_owned()))
        }
        (RENEW, 0) => Some(errors(403, "invalid token")),
        (RENEW_LEASE, _) => Some(Answer::Hang),
        (CREDS, _) => Some(creds(n, 3600)),
        _ => None,
    })
    .await;
    let mut keep = pod.run(credentials, &[variable(&controller.identity)], &["keep"]);
    assert_eq!(controller.push(&push_body(&pod.vault.address(), "")).await, 200);
    keep.wait_for_log("Updated the files").await;
    assert_eq!(pod.vault.tokens_at(&format!("/v1/{CREDS}")), [CLIENT_TOKEN, "hvs.CANARY-2"]);
});

sandboxed_test!(kv_changes_files_only_for_a_new_value, async {
    let env = [("SECRET_FILES", "a=old/a#key"), ("SECRET_REFRESH_INTERVAL", "1s")];
    let (pod, credentials) = Pod::start(&env, |path, n| match (path, n) {
        ("old/a", 0 | 1) => Some(unleased(r#""key":"CANARY-old""#)),
        ("old/a", 2) => Some(errors(404, "")),
        ("old/a", 3) => Some(unleased(r#""other":"CANARY""#)),
        ("old/a", _) => Some(unleased(r#""key":"CANARY-new""#)),
        _ => None,
    })
    .await;
    let identity = || pod.volumes.path("a").metadata().map(|file| (file.ino(), file.modified().unwrap())).unwrap();
    let before = identity();
    let mut keep = pod.keep(credentials);
    for _ in ["deleted", "without the key"] {
        keep.wait_for_log("The last files stay").await;
    }
    assert_eq!((identity(), pod.file("a").as_str()), (before, "CANARY-old"));
    keep.wait_for_log("Updated the files of old/a").await;
    assert_eq!(pod.file("a"), "CANARY-new");
    assert!(pod.bodies(RENEW_LEASE).is_empty());
    assert_eq!(pod.ready(keep.kill().await.directory).await.code, Some(0));
});

sandboxed_test!(certificate_and_static_role_follow_their_times, async {
    let files = "tls.crt=pki/issue/app?common_name=a#certificate\npassword=db/static-creds/app#password";
    let (pod, credentials) = Pod::start(&[("SECRET_FILES", files)], |path, n| {
        let left = if n == 0 { 2 } else { 3600 };
        let data = match path {
            "pki/issue/app" => {
                format!(r#""certificate":"CANARY-{n}","expiration":{}"#, jiff::Timestamp::now().as_second() + left)
            }
            "db/static-creds/app" => {
                format!(r#""password":"CANARY-{n}","last_vault_rotation":"x","ttl":{left}"#)
            }
            _ => return None,
        };
        Some(unleased(&data))
    })
    .await;
    let mut keep = pod.keep(credentials);
    for _ in 0..2 {
        keep.wait_for_log("Updated the files").await;
    }
    assert_eq!([pod.file("tls.crt"), pod.file("password")], ["CANARY-1"; 2]);
});

sandboxed_test!(ready_fails_once_a_lease_has_expired, async {
    let (pod, credentials) = Pod::start(&[("SECRET_FILES", USER)], |path, n| match (path, n) {
        (CREDS, 0) => Some(creds(0, 2)),
        (CREDS | RENEW_LEASE, _) => Some(errors(503, "Vault is sealed")),
        _ => None,
    })
    .await;
    let mut keep = pod.keep(credentials);
    keep.wait_for_log("has a TTL below 30 s").await;
    keep.wait_for_log("has expired or was revoked").await;
    let end = pod.ready(keep.kill().await.directory).await;
    assert!(end.code == Some(8) && end.out.contains(CREDS), "{}", end.out);
    assert_eq!(pod.file("user"), "CANARY-0");
});

sandboxed_test!(ready_needs_no_keep_to_notice_an_expiry, async {
    let (pod, credentials) = Pod::start(&[("SECRET_FILES", "a=pki/issue/app#certificate")], |_, _| None).await;
    let path = credentials.path().join(STATE);
    let mut state: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    state["sources"][0][1]["validUntil"]["secs"] = 1.into();
    std::fs::remove_file(&path).unwrap();
    std::fs::write(&path, state.to_string()).unwrap();
    assert_eq!(pod.ready(credentials).await.code, Some(8));
});

sandboxed_test!(revoked_lease_is_noticed_within_the_refresh_interval, async {
    let (pod, credentials) =
        Pod::start(&[("SECRET_FILES", USER), ("SECRET_REFRESH_INTERVAL", "1s")], |path, n| match (path, n) {
            (CREDS, _) => Some(creds(n, 86_400)),
            (RENEW_LEASE, _) => Some(renewed(86_400)),
            ("sys/leases/lookup", 0) => Some(errors(400, "invalid lease")),
            ("sys/leases/lookup", 1) => Some(unleased(r#""expire_time":"2026-01-01T00:00:00Z","ttl":0"#)),
            ("sys/leases/lookup", _) => Some(unleased(r#""expire_time":"2036-01-01T00:00:00Z","ttl":86000"#)),
            _ => None,
        })
        .await;
    let mut keep = pod.keep(credentials);
    for _ in ["deleted", "its user is not deleted yet"] {
        keep.wait_for_log("Updated the files").await;
    }
    assert_eq!(pod.file("user"), "CANARY-2");
});

sandboxed_test!(cached_renewals_count_from_their_age, async {
    let (pod, credentials) = Pod::start(&[("SECRET_FILES", USER), RENEW_SOON], |path, n| {
        let cached = |body: &str| Some(Answer::WithHeaders(200, &[("age", "3000")], body.to_owned()));
        match path {
            CREDS => Some(creds(n, 3600)),
            RENEW_LEASE => cached(r#"{"lease_duration":3600}"#),
            RENEW => cached(r#"{"auth":{"lease_duration":21600}}"#),
            _ => None,
        }
    })
    .await;
    make_first_renewal_due(&credentials, 21_600);
    let mut keep = pod.keep(credentials);
    keep.wait_for_log("Updated the files").await;
    let log = keep.stop().await.log;
    assert!(log.contains("db/creds/app for 600 s") && log.contains("the token for 18600 s"), "{log}");
});

sandboxed_test!(denied_renewal_names_the_rule_of_its_namespace, async {
    let files = "user=db/creds/app?namespace=team#username";
    let (pod, credentials) = Pod::start(&[("SECRET_FILES", files), RENEW_SOON], |path, n| match path {
        "team/db/creds/app" => Some(creds(n, 3600)),
        "team/sys/leases/renew" => Some(denied()),
        _ => None,
    })
    .await;
    let mut keep = pod.keep(credentials);
    keep.wait_for_log("the permission `update` on team/sys/leases/renew").await;
    keep.stop().await;
    assert_eq!(pod.bodies(&format!("team/{CREDS}")).len(), 1, "the credentials are still good");
});

const STORED_TOKENS: [&str; 2] = [CLIENT_TOKEN, "hvs.CANARY-second"];
/// 95 years, so that nothing in a stored state expires.
const STORED_TTL: u32 = 3_000_000_000;
/// In the volume, their names start with a dot and have no extension.
const STATE_FILES: [&str; 2] = ["keep-state", "keep-secrets"];

async fn pod_of_stored_state() -> (Pod, TempDir) {
    const FILES: &str = "user=db/creds/app#username\nkv=old/a#k\npassword=db/static-creds/app#password";

    Pod::start(&[("SECRET_FILES", FILES)], |path, n| match path {
        "auth/approle/login" => Some(json(format!(
            r#"{{"auth":{{"client_token":"{CLIENT_TOKEN}","lease_duration":{STORED_TTL},"renewable":true}}}}"#
        ))),
        CREDS => Some(creds(n, STORED_TTL)),
        RENEW => Some(lease(STORED_TTL)),
        RENEW_LEASE => Some(renewed(STORED_TTL)),
        "db/static-creds/app" => {
            Some(unleased(&format!(r#""password":"CANARY","rotation_schedule":"0 0 1 1 *","ttl":{STORED_TTL}"#)))
        }
        _ => None,
    })
    .await
}

/// The init container delivers, and `keep` is killed twice: with the first token, and with a second one.
async fn write_state(directory: &Path) {
    let (pod, mut credentials) = pod_of_stored_state().await;

    for token in STORED_TOKENS {
        let files = files_with_token(token, &pod.vault.address(), STORED_TTL, true);
        std::fs::rename(files.path().join("vault-token"), credentials.path().join("vault-token")).unwrap();

        let mut keep = pod.run(credentials, &[RENEW_SOON], &["keep"]);
        keep.wait_for_log("Renewed the lease of db/creds/app").await;
        credentials = keep.kill().await.directory;
    }

    std::fs::create_dir_all(directory).unwrap();
    for name in STATE_FILES {
        let state = std::fs::read(credentials.path().join(format!(".{name}"))).unwrap();
        std::fs::write(directory.join(format!("{name}.json")), state).unwrap();
    }
}

async fn assert_state_is_taken_over(directory: &Path) {
    println!("the state in {}", directory.display());
    let (pod, _) = pod_of_stored_state().await;
    let credentials = files_with_token(STORED_TOKENS[1], &pod.vault.address(), STORED_TTL, true);
    for name in STATE_FILES {
        let state = std::fs::read(directory.join(format!("{name}.json"))).unwrap();
        std::fs::write(credentials.path().join(format!(".{name}")), state).unwrap();
    }

    let mut keep = pod.keep(credentials);
    keep.wait_for_log("Renewed the lease of db/creds/app").await;
    let end = keep.stop().await;

    assert!(!end.log.contains("level=error"), "{}", end.log);
    assert_eq!(pod.bodies(RENEW_LEASE), [r#"{"lease_id":"db/creds/app/0"}"#]);
    assert_eq!(pod.vault.tokens_at(RENEW_LEASE), [STORED_TOKENS[0]]);
    assert_eq!(pod.bodies(CREDS).len(), 1, "only the init container reads credentials");

    let mut revoked = pod.vault.tokens_at(REVOKE);
    revoked.sort();
    assert_eq!(revoked, STORED_TOKENS);
}

// With `KV_WRITE_STATE`, it records the state of a release: see docs/contributing/building.md.
sandboxed_test!(own_state_is_taken_over, async {
    let temporary = tempfile::tempdir().unwrap();
    let directory = std::env::var_os("KV_WRITE_STATE").map_or_else(|| temporary.path().to_owned(), PathBuf::from);

    write_state(&directory).await;
    assert_state_is_taken_over(&directory).await;
});

// The programs of each release wrote these files. Never change them: sidecars of running pods have written the same.
sandboxed_test!(state_of_released_versions_is_taken_over, async {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/process/released");
    let table = include_str!("../../../tests/fixtures/released/releases.tsv");
    let first = table.find("0.3.0").unwrap();

    for row in table[first..].lines() {
        let version = row.split('\t').next().unwrap();
        assert_state_is_taken_over(&released.join(version)).await;
    }
});

sandboxed_test!(broken_state_costs_one_set_of_credentials, async {
    let (pod, credentials) =
        Pod::start(&[("SECRET_FILES", USER)], |path, n| (path == CREDS).then(|| creds(n, 3600))).await;
    std::fs::remove_file(credentials.path().join(STATE)).unwrap();
    std::fs::write(credentials.path().join(STATE), format!("\"{CLIENT_TOKEN}\"")).unwrap();
    let end = pod.ready(credentials).await;
    assert!(end.code == Some(8) && end.out.contains(STATE), "{}", end.out);
    let mut keep = pod.keep(end.directory);
    keep.wait_for_log("Reading all secrets again").await;
    keep.wait_for_log("Updated the files").await;
    assert_eq!(pod.file("user"), "CANARY-1");
});

sandboxed_test!(keep_needs_the_references_of_the_init_container, async {
    let (pod, credentials) =
        Pod::start(&[("SECRET_FILES", USER)], |path, n| (path == CREDS).then(|| creds(n, 3600))).await;
    let end = pod.run(credentials, &[("SECRET_FILES", "other=old/a#key")], &["keep"]).end().await;
    assert!(end.code == Some(2) && end.message.contains("has not delivered old/a"), "{}", end.log);
    assert_eq!(pod.file("user"), "CANARY-0");
});
