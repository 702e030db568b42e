//! References in the pod's Secrets and ConfigMaps. Their grammar is tested in crates/references/.

use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use tempfile::TempDir;
use wire::answer::UNRESOLVED_HEADER;

use crate::support::fake_vault::{FakeVault, RENEW, denied, lease};
use crate::support::harness::{Init, names, post, push_body, sandboxed_test};
use crate::support::secrets::{SecretVolumes, engines, kv};

const DESCRIPTION: &str =
    "secret/a required volume v 256\ncontainer app\nmount v\nenv A\nsecret/a required key 0 config";

/// POD_OBJECTS_PATH, with the Secret `a` and the volume for its copy.
struct Objects(TempDir);

impl Objects {
    fn new(config: &str) -> Self {
        let objects = Self(tempfile::tempdir().unwrap());
        for directory in ["secret/a", "copy/v"] {
            std::fs::create_dir_all(objects.path(directory)).unwrap();
        }
        objects.write("config", config);
        objects.write("plain", "CANARY-plain");
        objects
    }

    fn write(&self, key: &str, value: &str) {
        std::fs::write(self.path("secret/a").join(key), value).unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn copy(&self, name: &str) -> String {
        std::fs::read_to_string(self.path("copy/v").join(name)).unwrap()
    }

    fn variables<'a>(&'a self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        [&[("POD_OBJECTS_PATH", self.0.path().to_str().unwrap()), ("POD_OBJECTS", DESCRIPTION)], more].concat()
    }
}

sandboxed_test!(keep_updates_a_copy_with_the_text_of_the_start, async {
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

    objects.write("config", "${vault:kv/edited#k}");
    objects.write("plain", "edited");
    let mut keep = Init::start_in(end.directory, &volumes.variables(&env), &["keep"]);
    keep.wait_for_log("Updated the files of kv/changes").await;
    assert_eq!(keep.stop().await.code, Some(0));
    assert_eq!(["config", "plain"].map(|name| objects.copy(name)), ["CANARY-second CANARY-kv/data/b", "CANARY-plain"]);
    let variables = std::fs::read_to_string(volumes.env.path().join("app.env")).unwrap();
    assert_eq!(variables, "VAULT_KEY_0='CANARY-second CANARY-kv/data/b'\n");
    assert_eq!(objects.path("copy/v/config").metadata().unwrap().permissions().mode() & 0o777, 0o400);
    assert!(!vault.paths().iter().any(|path| path.contains("edited")));
});

sandboxed_test!(object_without_references_is_copied, async {
    let vault = FakeVault::start(|path, _| if path == RENEW { lease(21_600) } else { engines(path) }).await;
    let (objects, volumes) = (Objects::new(""), SecretVolumes::new());
    let env = objects.variables(&[("SECRET_RESOLVE", "secret/a")]);
    let end = volumes.pushed(&vault, &env).await.end().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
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
    let end = Init::start(&objects.variables(&[("UNRESOLVED_REFERENCES", "refuse")])).end().await;
    assert_eq!(end.code, Some(2), "{}", end.log);
    assert!(end.message.contains("`pod.boostport.com/vault-resolve: secret/a`"), "{}", end.message);
    assert!(!end.log.contains("Listening"), "it must cost no secret_id: {}", end.log);
});

sandboxed_test!(warning_goes_to_the_controller, async {
    let vault = FakeVault::start(|path, _| engines(path)).await;
    let objects = Objects::new("CANARY ${vault:kv/a#k}");
    let init = Init::listening(&objects.variables(&[("UNRESOLVED_REFERENCES", "warn")])).await;
    let reply = post(push_body(&vault.address(), r#","attempt":"a1""#)).await;
    assert_eq!((reply.status, reply.body.as_str()), (200, "attempt=a1"));
    let warning = reply.headers[UNRESOLVED_HEADER].to_str().unwrap();
    assert!(warning.contains("secret/a, key config, line 1") && !warning.contains("CANARY"), "{warning}");
    let end = init.end().await;
    assert!(end.code == Some(0) && end.log.contains(&format!("level=warning msg=\"{warning}")), "{}", end.log);
});
