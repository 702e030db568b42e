//! What the init container and `keep` publish for the command `secrets`.

use references::summary::{Summary, TAIL_LINES};

use crate::support::harness::sandboxed_test;
use crate::support::rig::{KV_FILE, OFTEN, Rig};

sandboxed_test!(summary_ends_the_termination_message, async {
    let rig = Rig::new().await;
    rig.set(4);
    let end = rig.pod.init(&rig.volumes.variables(&[KV_FILE, ("SECRETS_PATH_CONFLICT", "app")])).end().await;
    assert_eq!(end.message, "path-conflict=the container app");
    let expected = r#"secrets={"sources":[{"source":"kv/a","kind":"versioned","version":{"number":4,"createdMicros":1893456000000000}}]}"#;
    assert_eq!(end.summary.unwrap().line(), expected);
});

sandboxed_test!(history_outlasts_keep_at_any_log_level, async {
    let env = [KV_FILE, OFTEN, ("LOG_LEVEL", "error")];
    let rig = Rig::new().await;
    let mut files = rig.init(tempfile::tempdir().unwrap(), &env).await;
    for (value, expected) in [(1, &[false, true][..]), (0, &[true, false, true])] {
        rig.set(value);
        let reads = rig.reads("kv/data/a");
        let keep = rig.keep(files, &env);
        rig.vault.wait_until(|| rig.reads("kv/data/a") > reads + 1).await;
        let end = keep.kill().await;
        assert!(end.out.lines().count() == 2 && !end.out.contains("digest"), "{}", end.out);
        let summary = Summary::last_in(&end.out).unwrap().unwrap();
        let periods = summary.sources[0].changes[0].periods.iter();
        assert_eq!(periods.map(|period| period.is_latest.unwrap()).collect::<Vec<_>>(), expected);
        files = end.directory;
    }
});

sandboxed_test!(summary_is_repeated_in_a_busy_log, async {
    let lines: String = (0..40).map(|number| format!("a{number}=old/a{number}#k\n")).collect();
    let env = [("SECRET_FILES", lines.as_str()), OFTEN];
    let rig = Rig::new().await;
    let mut keep = rig.keep(rig.init(tempfile::tempdir().unwrap(), &env).await, &env);
    for _ in 0..TAIL_LINES {
        keep.wait_for_log("level=").await;
    }
    assert!(keep.kill().await.out.lines().count() > 1);
});
