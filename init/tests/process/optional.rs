//! An optional reference does without its secret only if Vault says that it does not exist.

use references::summary::Kind;

use crate::support::fake_vault::{Answer, FakeVault, denied, errors};
use crate::support::harness::{names, sandboxed_test};
use crate::support::rig::{DELETED, OFTEN, RESTART, Rig, UNDER_WAY, answer};
use crate::support::secrets::{SecretVolumes, engines};

const FILES: &str = "key=kv/a#other optional\nsecret=kv/gone#k optional\nall/=kv/gone optional\n\
                     json=kv/gone format=json optional\nfirst=old/gone#k optional\nthere=kv/a#k optional";

fn absent() -> Answer {
    Answer::Json(404, r#"{"errors":[]}"#.to_owned())
}

sandboxed_test!(absent_secret_or_key_is_left_out, async {
    let vault =
        FakeVault::start(|path, _| if ["kv/data/gone", "old/gone"].contains(&path) { absent() } else { engines(path) })
            .await;
    let volumes = SecretVolumes::new();

    let variables = [("SECRET_FILES", FILES), ("SECRET_ENV", "app/A=kv/gone#k optional")];
    let end = volumes.pushed(&vault, &variables).await.end().await;

    assert_eq!(end.code, Some(0), "{}", end.log);
    let kinds = Vec::from_iter(end.summary.unwrap().sources.iter().map(|secret| secret.origin.kind));
    assert_eq!(kinds.iter().filter(|kind| **kind == Kind::Absent).count(), 2, "{kinds:?}");
    assert_eq!(
        names(volumes.files.path()).iter().filter(|name| !name.starts_with("..")).collect::<Vec<_>>(),
        ["there"]
    );
    assert_eq!(std::fs::read_to_string(volumes.env.path().join("app.env")).unwrap(), "");
});

sandboxed_test!(no_other_failure_counts_as_absent, async {
    let vault = FakeVault::start(|path, _| match path {
        "kv/data/denied" => denied(),
        "kv/data/unmounted" => errors(404, "no handler for route \"kv/data/unmounted\""),
        "kv/data/proxy" => Answer::Json(404, "<html>Not Found</html>".to_owned()),
        "kv/data/gone" | "db/creds/gone" => absent(),
        _ => engines(path),
    })
    .await;

    for lines in [
        "a=kv/denied#k optional",
        "a=kv/unmounted#k optional",
        "a=kv/proxy#k optional",
        "a=other/a#k optional",
        "a=db/creds/gone#k optional",
        "a=kv/gone#k optional\nb=kv/gone#k",
    ] {
        let volumes = SecretVolumes::new();
        let variables = [("SECRET_FILES", lines), ("TIMEOUT", "1s")];
        let end = volumes.pushed(&vault, &variables).await.end().await;

        assert!(end.code != Some(0) && names(volumes.files.path()).is_empty(), "{lines}: {}", end.log);
    }
});

async fn rig() -> Rig {
    Rig::with(|path, n, value| if path == "kv/data/a" && value == DELETED { absent() } else { answer(path, n, value) })
        .await
}

sandboxed_test!(file_comes_and_goes_with_its_secret, async {
    let rig = rig().await;
    rig.set(DELETED);
    let mut keep = rig.start(&[("SECRET_FILES", "a=kv/a#k optional"), OFTEN]).await;
    assert!(!rig.volumes.path("a").exists());

    rig.set(1);
    keep.wait_for_log("Updated the files").await;
    assert_eq!(rig.volumes.file("a"), "CANARY-1");

    rig.set(DELETED);
    keep.wait_for_log("Updated the files").await;
    assert!(rig.volumes.path("a").symlink_metadata().is_err());
});

sandboxed_test!(variable_that_comes_or_goes_needs_a_restart, async {
    for (first, second, expected) in [(DELETED, 1, "A='CANARY-1'\n"), (1, DELETED, "")] {
        let rig = rig().await;
        rig.set(first);
        let _keep = rig.start(&[("SECRET_ENV", "app/A=kv/a#k optional"), OFTEN, RESTART]).await;

        rig.set(second);
        assert_eq!(rig.controller.report(UNDER_WAY).await, "outdated");
        assert_eq!(rig.variables(), expected);
    }
});

/// The second value is empty.
fn emptied(path: &str, n: usize, value: usize) -> Answer {
    if path != "kv/data/a" || value != 2 {
        return answer(path, n, value);
    }

    Answer::Json(200, r#"{"data":{"data":{"k":""},"metadata":{"version":2}}}"#.to_owned())
}

sandboxed_test!(sidecar_refuses_an_empty_value_that_env_from_would_replace, async {
    let objects = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(objects.path().join("configmap/defaults")).unwrap();
    std::fs::write(objects.path().join("configmap/defaults/A"), "default").unwrap();

    let rig = Rig::with(emptied).await;
    let variables = [
        ("SECRET_ENV", "app/A=kv/a#k optional"),
        ("POD_OBJECTS", "container app\nconfigmap/defaults required envFrom\nenv A"),
        ("POD_OBJECTS_PATH", objects.path().to_str().unwrap()),
        OFTEN,
    ];

    rig.set(1);
    let mut keep = rig.start(&variables).await;

    rig.set(2);
    keep.wait_for_log("would keep the value of envFrom").await;
    assert_eq!(rig.variables(), "A='CANARY-1'\n");
});

sandboxed_test!(sidecar_stops_if_it_cannot_read_the_defaults, async {
    let rig = rig().await;
    let variables = [("SECRET_ENV", "app/A=kv/a#k optional")];
    let credentials = rig.init(tempfile::tempdir().unwrap(), &variables).await;
    std::fs::create_dir(rig.volumes.env.path().join("..data/with-default")).unwrap();

    let end = rig.keep(credentials, &variables).end().await;

    assert_eq!(end.code, Some(4), "{}", end.log);
    assert!(end.log.contains("with-default"), "{}", end.log);
});
