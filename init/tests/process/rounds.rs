//! The work of `keep` in a round of reads, and the repair of damaged files. `make bench` measures the CPU time.

use std::mem::MaybeUninit;
use std::path::Path;

use rustix::fd::OwnedFd;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

use crate::objects::Objects;
use crate::support::fake_vault::{Answer, LOOKUP, PREFLIGHT};
use crate::support::harness::sandboxed_test;
use crate::support::rig::{ACCEPTED, OFTEN, RESTART, Rig, USER, answer};
use crate::support::secrets::{CREDS, kv};

const PATHS: usize = 20;
const ROUNDS: usize = 3;

/// Counts what happens to the files of a directory.
struct Watch(OwnedFd);

impl Watch {
    /// The kernel joins two equal events in a row, so `events` must have one that comes in between.
    fn new(directory: &Path, events: WatchFlags) -> Self {
        let watch = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC).unwrap();
        inotify::add_watch(&watch, directory, events).unwrap();
        Self(watch)
    }

    fn count(self, name: &str) -> usize {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut events = inotify::Reader::new(&self.0, &mut buffer);

        let mut count = 0;
        while let Ok(event) = events.next() {
            if event.file_name().is_some_and(|file| file.to_bytes() == name.as_bytes()) {
                count += 1;
            }
        }

        count
    }
}

fn lines() -> String {
    (0..PATHS).map(|number| format!("a{number}=old/a{number}#k\n")).collect()
}

async fn wait_for_rounds(rig: &Rig) {
    rig.vault.wait_until(|| (0..PATHS).all(|number| rig.reads(&format!("old/a{number}")) > ROUNDS)).await;
}

/// A busy machine may need so long that some paths get more reads than others.
fn rounds(rig: &Rig) -> usize {
    (0..PATHS).map(|number| rig.reads(&format!("old/a{number}"))).max().unwrap()
}

sandboxed_test!(round_reads_each_file_only_a_few_times, async {
    let lines = lines();

    for on_change in [("ON_CHANGE", ""), RESTART] {
        let env = [("SECRET_FILES", lines.as_str()), OFTEN, on_change];
        let rig = Rig::new().await;
        let keep = rig.start(&env).await;
        let watch = Watch::new(&rig.volumes.path("..data"), WatchFlags::OPEN | WatchFlags::CLOSE_NOWRITE);

        wait_for_rounds(&rig).await;
        keep.kill().await;

        // Each read of the file has two events. The start of `keep` and a comparison for a restart add a few reads.
        let reads = watch.count("a0") / 2;
        assert!(reads <= 4 * rounds(&rig) + 3, "{reads} reads of one file in {} rounds", rounds(&rig));
    }
});

sandboxed_test!(round_saves_the_state_once, async {
    let lines = lines();
    let env = [("SECRET_FILES", lines.as_str()), OFTEN];
    let rig = Rig::new().await;
    let credentials = rig.init(tempfile::tempdir().unwrap(), &env).await;
    let watch = Watch::new(credentials.path(), WatchFlags::MOVED_FROM | WatchFlags::MOVED_TO);

    let keep = rig.keep(credentials, &env);
    wait_for_rounds(&rig).await;
    keep.kill().await;

    let saves = watch.count(".keep-secrets");
    assert!((1..=rounds(&rig) + 1).contains(&saves), "{saves} saves in {} rounds", rounds(&rig));
});

sandboxed_test!(damaged_files_are_repaired, async {
    let files = lines() + "all/=old/a1";
    let objects = Objects::new("${vault:kv/b?version=1#k}");
    let env = [("SECRET_FILES", files.as_str()), ("SECRET_ENV", "app/B=old/a2#k"), ("SECRET_RESOLVE", "secret/a")];
    let env = [objects.variables(&env), vec![OFTEN]].concat();
    let rig = Rig::new().await;
    let mut keep = rig.start(&env).await;

    let variables = rig.variables();
    let damages = [
        (rig.volumes.path("..data/a7"), "damaged".to_owned()),
        (rig.volumes.path("..data/all/k"), "damaged".to_owned()),
        (rig.volumes.path("..data/all/foreign"), "damaged".to_owned()),
        (rig.volumes.path("..data/foreign"), "damaged".to_owned()),
        (rig.volumes.env.path().join("..data/app.env"), variables.replace("CANARY-old", "damaged")),
        // No read of `keep` has a value of this text.
        (objects.path("copy/v/..data/config"), "damaged".to_owned()),
    ];

    // Until its first read, `keep` may still be repairing the volumes, or following an edit.
    rig.vault.wait_until(|| rig.reads("old/a0") > 1).await;

    for (path, damage) in damages {
        let original = std::fs::read_to_string(&path).ok();
        let new = rig.volumes.path("new");
        std::fs::write(&new, damage).unwrap();
        std::fs::rename(new, &path).unwrap();

        keep.wait_for_log("Updated the files").await;
        assert_eq!(std::fs::read_to_string(&path).ok(), original, "{}", path.display());
    }
});

/// Each secret `kv/number-N` has the rig's number as its value. Each `kv/large-N` has that many bytes.
fn with_many_secrets(path: &str, n: usize, value: usize) -> Answer {
    match path.split_once('-') {
        Some(("kv/data/number", _)) => kv(&value.to_string()),
        Some(("kv/data/large", _)) => {
            Answer::Json(200, format!(r#"{{"data":{{"data":{{"k":"a","unused":"{}"}}}}}}"#, "a".repeat(value)))
        }
        _ => answer(path, n, value),
    }
}

sandboxed_test!(secrets_that_change_together_share_their_writes, async {
    const SECRETS: usize = 250;
    let lines: String = (0..SECRETS).map(|number| format!("a{number}=kv/number-{number}#k\n")).collect();
    let env = [("SECRET_FILES", lines.as_str())];
    let rig = Rig::with(with_many_secrets).await;
    let credentials = rig.init(tempfile::tempdir().unwrap(), &env).await;
    let watches = [&rig.volumes.path(""), credentials.path()]
        .map(|directory| Watch::new(directory, WatchFlags::MOVED_FROM | WatchFlags::MOVED_TO));

    rig.set(1);
    std::fs::write(Path::new(&rig.pod.token_path).with_file_name("refresh"), "now").unwrap();
    let mut keep = rig.keep(credentials, &env);
    for _ in 0..SECRETS {
        keep.wait_for_log("Updated the files of").await;
    }
    keep.kill().await;

    let [files, state] = watches;
    let counts = [files.count("..data"), state.count(".keep-secrets")];
    assert!(counts.iter().all(|count| *count <= SECRETS / 5), "{counts:?}");
    assert!((0..SECRETS).all(|number| rig.volumes.file(&format!("a{number}")) == "1"));
});

sandboxed_test!(responses_have_the_same_limit_as_in_a_new_pod, async {
    let lines: String = (0..12).map(|number| format!("a{number}=kv/large-{number}#k\n")).collect();
    let rig = Rig::with(with_many_secrets).await;
    let mut keep = rig.start(&[("SECRET_FILES", lines.as_str()), OFTEN]).await;

    rig.set(1_000_000);
    keep.wait_for_log("the secrets have more than 8 MiB in all").await;
    assert!(rig.controller.report(ACCEPTED).await.contains("failure=not-written"));
});

sandboxed_test!(read_counts_as_the_check_of_the_token, async {
    for (line, needs_lookups) in [("a=kv/a#k", false), ("a=db/public#k", true)] {
        let rig = Rig::with(|path, n, value| match path {
            "db/public" => Answer::Json(200, r#"{"data":{"k":"a"}}"#.to_owned()),
            _ => answer(path, n, value),
        })
        .await;
        let keep = rig.start(&[("SECRET_FILES", line), OFTEN, ("TOKEN_CHECK_INTERVAL", "3s")]).await;

        rig.vault.wait_until(|| rig.reads("kv/data/a") + rig.reads("db/public") > 12).await;
        keep.kill().await;

        // The first check may come before the first read, and a busy machine may delay a read.
        let checks = rig.reads(LOOKUP) + rig.reads(PREFLIGHT);
        assert_eq!(checks > 2, needs_lookups, "{checks} checks for {line}");
    }
});

sandboxed_test!(hanging_reads_take_four_connections_and_delay_no_credentials, async {
    let rig = Rig::with(|path, n, value| match path {
        _ if path.starts_with("old/a") && n > 0 => Answer::Hang,
        _ => answer(path, n, value),
    })
    .await;
    let _keep = rig.start(&[("SECRET_FILES", lines().as_str()), USER, OFTEN]).await;

    rig.vault.wait_until(|| rig.reads(CREDS) > 2).await;
    let reads: usize = (0..PATHS).map(|number| rig.reads(&format!("old/a{number}"))).sum();
    assert_eq!(reads, PATHS + 4);
});
