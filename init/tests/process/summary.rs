//! What the init container and `keep` publish for the command `secrets`.

use std::path::Path;

use references::summary::{Secret, Summary, TAIL_LINES};

use crate::support::fake_vault::Answer;
use crate::support::harness::sandboxed_test;
use crate::support::rig::{KV_FILE, OFTEN, Rig, answer, credentials};
use crate::support::secrets::CREDS;

/// Vault's clock is years away from that of the node.
const FIRST_DATE: &[(&str, &str)] = &[("date", "Sun, 09 Sep 2001 01:46:40 GMT")];
const FIRST_SECOND: i64 = 1_000_000_000;

/// It is an hour later, but the response has been in a cache for ten minutes.
const LATER_DATE: &[(&str, &str)] = &[("date", "Sun, 09 Sep 2001 02:46:40 GMT"), ("age", "600")];
const LATER_SECOND: i64 = FIRST_SECOND + 3_000;

fn with_dates(path: &str, n: usize, value: usize) -> Answer {
    let date = if n == 0 { FIRST_DATE } else { LATER_DATE };
    let role = r#"{"data":{"k":"a","ttl":3600,"last_vault_rotation":"1970-01-01T00:00:01.000002Z"}}"#;

    match (path, credentials(n, 3600)) {
        (CREDS, Answer::Json(status, body)) => Answer::WithHeaders(status, date, body),
        ("old/a", _) => Answer::WithHeaders(200, date, r#"{"data":{"k":"a"}}"#.to_owned()),
        ("db/static-creds/a", _) => Answer::WithHeaders(200, date, role.to_owned()),
        ("sys/leases/lookup", _) => Answer::WithHeaders(200, LATER_DATE, r#"{"data":{"ttl":3600}}"#.to_owned()),
        _ => answer(path, n, value),
    }
}

/// The time of each request is subtracted, and a case takes at most a minute.
fn was_read_at(sources: &[Secret], second: i64) -> bool {
    sources.iter().all(|one| one.origin.read_seconds.is_some_and(|read| (second - 60..=second).contains(&read)))
}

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

sandboxed_test!(refresh_publishes_its_reads_by_vaults_clock, async {
    let env = [("SECRET_FILES", "a=db/static-creds/a#k\nb=old/a#k\nc=db/creds/app#username")];
    let rig = Rig::with(with_dates).await;

    let end = rig.pod.init(&rig.volumes.variables(&env)).end().await;
    let at_start = end.summary.unwrap();
    assert!(at_start.read_seconds.is_some() && was_read_at(&at_start.sources, FIRST_SECOND), "{at_start:?}");
    assert_eq!(at_start.sources[0].origin.rotated_micros, Some(1_000_002));

    std::fs::write(Path::new(&rig.pod.token_path).with_file_name("refresh"), "1").unwrap();
    let mut keep = rig.keep(end.directory, &env);
    let refreshed = keep
        .wait_for_summary(|summary| summary.refresh.is_some() && was_read_at(&summary.sources[..2], LATER_SECOND))
        .await;

    // A lease that is still valid may be the leaked one, whose revocation has failed.
    assert!(was_read_at(&refreshed.sources[2..], FIRST_SECOND), "{refreshed:?}");
    assert_eq!((refreshed.sources.len(), rig.reads(CREDS)), (3, 1));
});

sandboxed_test!(empty_variable_gives_an_empty_summary, async {
    let rig = Rig::new().await;

    assert_eq!(rig.pod.init(&[("SECRET_FILES", "")]).end().await.summary, Some(Summary::default()));
    assert_eq!(rig.pod.init(&[]).end().await.summary, None);
});

sandboxed_test!(mount_that_was_created_again_gets_its_new_accessor, async {
    let rig = Rig::with(|path, n, value| match path {
        "sys/internal/ui/mounts/kv/a" => {
            let data = format!(r#""path":"kv/","type":"kv","options":{{"version":"2"}},"accessor":"kv_{value}""#);
            Answer::Json(200, format!(r#"{{"data":{{{data}}}}}"#))
        }
        "kv/data/a" => {
            let metadata = format!(r#""version":1,"created_time":"203{value}-01-01T00:00:00Z""#);
            Answer::Json(200, format!(r#"{{"data":{{"data":{{"k":"a"}},"metadata":{{{metadata}}}}}}}"#))
        }
        _ => answer(path, n, value),
    })
    .await;
    let mut keep = rig.start(&[KV_FILE, OFTEN]).await;

    rig.set(1);
    keep.wait_for_summary(|summary| summary.sources[0].origin.mount.as_deref() == Some("kv_1")).await;
});
