//! References in the pod's Secrets and ConfigMaps. Their grammar is tested in crates/references/.

use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tempfile::TempDir;

use crate::support::fake_controller::FakeController;
use crate::support::fake_vault::{FakeVault, RENEW, denied, lease};
use crate::support::harness::{Init, make_first_renewal_due, names, sandboxed_test};
use crate::support::identity::variable;
use crate::support::secrets::{SecretVolumes, engines, kv};

const DESCRIPTION: &str =
    "secret/a required volume v 256\ncontainer app\nmount v\nenv A\nsecret/a required key 0 config";

const ACCEPTED: &str = "204 No Content";

/// POD_OBJECTS_PATH, with the Secret `a` and the volume for its copy.
pub(crate) struct Objects(TempDir);

impl Objects {
    pub(crate) fn new(config: &str) -> Self {
        let objects = Self(tempfile::tempdir().unwrap());
        for directory in ["secret/a", "copy/v"] {
            std::fs::create_dir_all(objects.path(directory)).unwrap();
        }
        objects.edit("a", &[("config", config), ("plain", "CANARY-plain")]);
        objects
    }

    /// Replaces all keys of a Secret, as the kubelet does.
    pub(crate) fn edit(&self, name: &str, keys: &[(&str, &str)]) {
        let object = self.path("secret").join(name);
        std::fs::create_dir_all(&object).unwrap();

        let version = tempfile::Builder::new().prefix("..version").tempdir_in(&object).unwrap().keep();
        for (key, value) in keys {
            std::fs::write(version.join(key), value).unwrap();
        }

        symlink(&version, object.join("..new")).unwrap();
        std::fs::rename(object.join("..new"), object.join("..data")).unwrap();

        for (key, _) in keys.iter().filter(|(key, _)| !object.join(key).is_symlink()) {
            symlink(format!("..data/{key}"), object.join(key)).unwrap();
        }

        for name in names(&object).into_iter().filter(|name| !object.join(name).exists()) {
            std::fs::remove_file(object.join(name)).unwrap();
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn copy(&self, name: &str) -> String {
        std::fs::read_to_string(self.path("copy/v").join(name)).unwrap()
    }

    pub(crate) fn variables<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        [&[("POD_OBJECTS_PATH", self.0.path().to_str().unwrap()), ("POD_OBJECTS", DESCRIPTION)], more].concat()
    }
}

sandboxed_test!(edit_with_a_new_reference_is_reported, async {
    let controller = FakeController::start().await;
    let vault = FakeVault::start(|path, n| match path {
        "kv/data/changes" if n > 0 => kv("CANARY-second"),
        "kv/data/changes" => kv("CANARY-first"),
        RENEW => lease(21_600),
        _ => engines(path),
    })
    .await;
    let objects = Objects::new("${vault:kv/changes#k} ${vault:kv/b?version=1#k}");
    let volumes = SecretVolumes::new();
    let env = objects.variables(&[("SECRET_RESOLVE", "secret/a"), ("SECRET_REFRESH_INTERVAL", "1s")]);
    let end = volumes.pushed(&vault, &env).await.end().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(objects.copy("config"), "CANARY-first CANARY-kv/data/b");

    objects.edit("a", &[("config", "${vault:kv/edited#k}"), ("plain", "edited")]);
    let env = [&env[..], &[variable(&controller.identity)]].concat();
    let mut keep = Init::start_in(end.directory, &volumes.variables(&env), &["keep"]);
    assert_eq!(controller.report(ACCEPTED).await, "edit-refused");
    keep.wait_for_log("Updated the files of kv/changes").await;
    assert_eq!(keep.stop().await.code, Some(0));
    assert_eq!(["config", "plain"].map(|name| objects.copy(name)), ["CANARY-second CANARY-kv/data/b", "CANARY-plain"]);
    let variables = std::fs::read_to_string(volumes.env.path().join("app.env")).unwrap();
    assert_eq!(variables, "VAULT_KEY_0='CANARY-second CANARY-kv/data/b'\n");
    assert_eq!(objects.path("copy/v/config").metadata().unwrap().permissions().mode() & 0o777, 0o400);
    assert!(!vault.paths().iter().any(|path| path.contains("edited")));
});

sandboxed_test!(copy_follows_an_edit_without_a_restart, async {
    let controller = FakeController::start().await;
    let is_changed = Arc::new(AtomicBool::new(false));
    let in_vault = Arc::clone(&is_changed);
    let vault = FakeVault::start(move |path, _| match path {
        "kv/data/a" => kv(if in_vault.load(Ordering::SeqCst) { "CANARY-2" } else { "CANARY-1" }),
        RENEW => lease(21_600),
        _ => engines(path),
    })
    .await;
    let objects = Objects::new("first ${vault:kv/a#k}");
    let volumes = SecretVolumes::new();
    let env = objects.variables(&[("SECRET_RESOLVE", "secret/a"), ("SECRET_REFRESH_INTERVAL", "1s")]);
    let credentials = volumes.pushed(&vault, &env).await.end().await.directory;
    let restarting = [&env[..], &[variable(&controller.identity), ("ON_CHANGE", "restart")]].concat();
    make_first_renewal_due(&credentials, 21_600);
    let mut keep = Init::start_in(credentials, &volumes.variables(&restarting), &["keep"]);
    keep.wait_for_log("Renewed the token").await;

    objects.edit("a", &[("config", "second ${vault:kv/a#k}"), ("added", "rule")]);
    keep.wait_for_log("Updated the volume v after an edit").await;
    assert_eq!(["config", "added"].map(|name| objects.copy(name)), ["second CANARY-1", "rule"]);
    assert!(!objects.path("copy/v/plain").exists());

    // The first report would also say `outdated`, if the edit counted as a change.
    objects.edit("a", &[("config", "${vault:kv/a#k")]);
    assert_eq!(controller.report(ACCEPTED).await, "edit-refused");
    let credentials = keep.kill().await.directory;
    is_changed.store(true, Ordering::SeqCst);
    let mut keep = Init::start_in(credentials, &volumes.variables(&env), &["keep"]);
    keep.wait_for_log("Updated the files of kv/a").await;
    assert_eq!(objects.copy("config"), "second CANARY-2");
    let variables = std::fs::read_to_string(volumes.env.path().join("app.env")).unwrap();
    assert_eq!(variables, "VAULT_KEY_0='first CANARY-2'\n");

    objects.edit("a", &[]);
    keep.wait_for_log("Updated the volume v after an edit").await;
    assert!(!objects.path("copy/v/config").exists());
});

sandboxed_test!(edit_gets_no_reference_of_another_object, async {
    let vault = FakeVault::start(|path, _| if path == RENEW { lease(21_600) } else { engines(path) }).await;
    let objects = Objects::new("a ${vault:kv/a#k}");
    objects.edit("b", &[("page", "public")]);
    let description = "secret/a required volume v 420\nsecret/b required volume v 420\nmount v";
    let env = objects.variables(&[("SECRET_RESOLVE", "secret/a,secret/b"), ("POD_OBJECTS", description)]);
    let volumes = SecretVolumes::new();
    let credentials = volumes.pushed(&vault, &env).await.end().await.directory;
    objects.edit("b", &[("page", "b ${vault:kv/a#k}")]);
    let mut keep = Init::start_in(credentials, &volumes.variables(&env), &["keep"]);
    keep.wait_for_log("secret/b, key page, line 1: the object did not have it").await;
    assert_eq!(objects.copy("page"), "public");
});

sandboxed_test!(object_without_references_is_copied, async {
    let vault = FakeVault::start(|path, _| if path == RENEW { lease(21_600) } else { engines(path) }).await;
    let (objects, volumes) = (Objects::new(""), SecretVolumes::new());
    let env = objects.variables(&[("SECRET_RESOLVE", "secret/a")]);
    let end = volumes.pushed(&vault, &env).await.end().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    make_first_renewal_due(&end.directory, 21_600);
    let mut keep = Init::start_in(end.directory, &volumes.variables(&env), &["keep"]);
    keep.wait_for_log("Renewed the token").await;
    assert_eq!(keep.stop().await.code, Some(0));
    assert_eq!(["config", "plain"].map(|name| objects.copy(name)), ["", "CANARY-plain"]);
});

sandboxed_test!(failed_read_leaves_no_copy, async {
    let vault = FakeVault::start(|path, _| if path == "kv/data/denied" { denied() } else { engines(path) }).await;
    let (objects, volumes) = (Objects::new("${vault:kv/a#k} ${vault:kv/denied#k}"), SecretVolumes::new());
    let end = volumes.pushed(&vault, &objects.variables(&[("SECRET_RESOLVE", "secret/a")])).await.end().await;
    volumes.assert_failed(&end, 10, "kv/denied");
    assert_eq!(names(&objects.path("copy/v")), [""; 0]);
});

sandboxed_test!(unnamed_reference_ends_the_start, async {
    let objects = Objects::new("CANARY ${vault:kv/a#k}");
    let end = Init::start(&objects.variables(&[])).end().await;
    assert_eq!(end.code, Some(2), "{}", end.log);
    assert!(end.message.contains("`pod.boostport.com/vault-resolve: secret/a`"), "{}", end.message);
    assert!(!end.message.contains("StatefulSet"), "{}", end.message);
    assert!(!end.log.contains("Listening"), "it must cost no secret_id: {}", end.log);

    let end = Init::start(&objects.variables(&[("IN_STATEFUL_SET", "true")])).end().await;
    assert!(end.message.contains("StatefulSet, also delete this pod"), "{}", end.message);
});

sandboxed_test!(ciphertext_and_the_policys_findings_are_warnings, async {
    const CIPHERTEXT: &str = "vault:v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4";
    let vault = FakeVault::good().await;
    let objects = Objects::new(CIPHERTEXT);
    let of_policy = vec![("CIPHERTEXT_VARIABLE", "app/A"), ("SECRETS_PATH_CONFLICT", "app")];
    for (env, lines) in [
        (objects.variables(&[("SECRET_RESOLVE", "secret/a")]), "ciphertext=secret/a, key config"),
        (of_policy, "ciphertext=the variable app/A\npath-conflict=the container app"),
    ] {
        let end = SecretVolumes::new().pushed(&vault, &env).await.end().await;
        assert_eq!((end.code, end.message), (Some(0), format!("attempt=a1\n{lines}")), "{}", end.log);
    }
    assert_eq!(objects.copy("config"), CIPHERTEXT);
});

sandboxed_test!(one_failure_names_each_key_of_a_secret, async {
    let vault = FakeVault::start(|path, _| if path == "kv/data/a" { kv("CANARY's") } else { engines(path) }).await;
    let objects = Objects::new("vault:kv/a#k");
    objects.edit("a", &[("one", "vault:kv/a#k"), ("two", "b=${vault:kv/a#k encode=none}"), ("fine", "vault:kv/b#k")]);

    let description = "container app\nenv A\nenv B\nenv C\nsecret/a required key 0 one\n\
                       secret/a required key 1 fine\nsecret/a required key 2 two";
    let variables = objects.variables(&[("SECRET_RESOLVE", "secret/a"), ("POD_OBJECTS", description)]);
    let end = SecretVolumes::new().pushed(&vault, &variables).await.end().await;

    let is_named = |key| end.message.contains(&format!("Cannot write secret/a, key {key} "));
    assert_eq!(["one", "fine", "two"].map(is_named), [true, false, true], "{}", end.message);
});
