//! Which values `keep` counts as the application's, and what it does with ON_CHANGE=restart. Its times are tested in src/keep/.

use crate::support::fake_vault::{Answer, FakeVault, denied};
use crate::support::harness::sandboxed_test;
use crate::support::identity::variable;
use crate::support::rig::{ACCEPTED, DELETED, KV_FILE, OFTEN, RESTART, Rig, UNDER_WAY, USER, answer, credentials};
use crate::support::secrets::{CREDS, kv};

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

sandboxed_test!(container_that_has_started_with_a_withdrawn_value_is_outdated, async {
    let rig = Rig::new().await;
    let _keep = rig.start(&[("SECRET_ENV", "app/A=kv/a#k"), OFTEN, RESTART]).await;
    rig.set(1);
    assert_eq!(rig.controller.report(UNDER_WAY).await, "outdated");
    assert_eq!(rig.variables(), "A='CANARY-1'\n");
    rig.set(0);
    assert_eq!(rig.controller.report(UNDER_WAY).await, "outdated");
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

sandboxed_test!(credentials_that_an_init_container_may_pass_on_cause_a_restart, async {
    let rig = Rig::new().await;
    let _keep = rig.start(&[USER, RESTART, ("INIT_CONTAINERS", "app"), ("WRITING_INIT_CONTAINERS", "app")]).await;
    assert!(rig.controller.report(ACCEPTED).await.starts_with("outdated&replaced-expires-in"));
});

sandboxed_test!(pod_with_an_expired_variable_is_unready_until_its_container_restarts, async {
    let rig =
        Rig::with(|path, n, value| if path == CREDS && n > 0 { credentials(n, 3600) } else { answer(path, n, value) })
            .await;
    let mut keep = rig.start(&[KV_FILE, USER, OFTEN]).await;
    keep.wait_for_log("Updated the files of db/creds/app").await;
    assert_eq!(keep.exec(&["ready", "--variables"]).await.code, Some(0));
    // `keep` reads its own files for each refresh, which must not look like a restart.
    rig.vault.wait_until(|| rig.reads("kv/data/a") > 8).await;
    let end = keep.exec(&["ready", "--variables"]).await;
    assert!(end.code == Some(8) && end.out.starts_with("A variable has a secret from db/creds/app"), "{}", end.out);
    assert_eq!(keep.exec(&["ready"]).await.code, Some(0));

    assert_eq!(rig.variables(), "USER='CANARY-1'\n");
    let reads = rig.reads("kv/data/a");
    rig.vault.wait_until(|| rig.reads("kv/data/a") > reads + 1).await;
    assert_eq!(keep.exec(&["ready", "--variables"]).await.code, Some(0));
});

sandboxed_test!(expired_variable_counts_while_no_restart_can_come, async {
    const FOLLOW: &str = "--follow-controller";
    const HEADER: &str = "204 No Content\r\nkubernetes-vault-restartable:";
    let rig =
        Rig::with(|path, n, value| if path == CREDS && n > 0 { credentials(n, 3600) } else { answer(path, n, value) })
            .await;
    let keep = rig.start(&[KV_FILE, USER, OFTEN, RESTART]).await;
    rig.controller.report(ACCEPTED).await;
    while keep.exec(&["ready", "--variables"]).await.code == Some(0) {}

    for (answer, code) in [("unknown", 0), ("no", 8), ("unknown", 8), ("yes", 0)] {
        let head = format!("{HEADER} {answer}");

        // A changed report comes at once, and only after `keep` has handled the earlier answer.
        rig.set(DELETED);
        while !rig.controller.report(&head).await.contains("failure") {}
        rig.set(0);
        while rig.controller.report(&head).await.contains("failure") {}

        assert_eq!(keep.exec(&["ready", FOLLOW]).await.code, Some(code), "{head}");
        assert_eq!(keep.exec(&["ready", "--variables"]).await.code, Some(8), "{head}");
        assert_eq!(keep.exec(&["ready"]).await.code, Some(0), "{head}");
    }
});

sandboxed_test!(no_restart_is_requested_before_all_secrets_are_read, async {
    // The lease ends long before the next refresh of the KV secret.
    let rig =
        Rig::with(|path, n, value| if path == "kv/data/a" && n > 0 { kv("it's") } else { answer(path, n, value) })
            .await;
    let _keep = rig.start(&[("SECRET_ENV", "app/USER=db/creds/app#username\napp/A=kv/a#k"), RESTART]).await;

    let mut report = String::new();
    while !report.starts_with("outdated") {
        report = rig.controller.report(ACCEPTED).await;
    }
    assert!(report.contains("failure=not-written"), "{report}");
});
