//! What stays in the memory of `keep` after it has written a secret.

use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::support::fake_vault::{FakeVault, RENEW, lease};
use crate::support::harness::{CLIENT_TOKEN, Init, post, push_body, push_body_with_ca, sandboxed_test};
use crate::support::secrets::{SecretVolumes, engines, kv};

const VALUE: &str = "CANARY-value-";

/// The directory of the only child of this process. `/proc` has the IDs of the parent PID namespace.
pub(crate) fn child() -> PathBuf {
    let parent = format!("\nPPid:\t{}\n", std::fs::read_link("/proc/self").unwrap().display());
    let mut processes = std::fs::read_dir("/proc").unwrap().map(|entry| entry.unwrap().path());
    processes
        .find(|path| std::fs::read_to_string(path.join("status")).is_ok_and(|text| text.contains(&parent)))
        .unwrap()
}

/// Whether the writable memory of the process contains `text`.
fn holds(process: &Path, text: &str) -> bool {
    let memory = std::fs::File::open(process.join("mem")).unwrap();
    let maps = std::fs::read_to_string(process.join("maps")).unwrap();
    maps.lines().filter_map(|line| line.split_once(" rw")?.0.split_once('-')).any(|range| {
        let [start, end] = <[&str; 2]>::from(range).map(|address| u64::from_str_radix(address, 16).unwrap());
        let mut bytes = vec![0; usize::try_from(end - start).unwrap()];
        // The process may have unmapped the range since.
        memory.read_exact_at(&mut bytes, start).is_ok() && String::from_utf8_lossy(&bytes).contains(text)
    })
}

sandboxed_test!(no_value_stays_in_memory, async {
    for has_tls in [false, true] {
        let mut vault = FakeVault::start(|path, n| match path {
            // Long enough to outlast the allocator's own use of a freed buffer.
            "kv/data/a" | "kv/data/b" => kv(&format!("{VALUE}{n}").repeat(200)),
            RENEW => lease(21_600),
            _ => engines(path),
        })
        .await;
        let push = if has_tls {
            vault.change_ca();
            push_body_with_ca(&vault.address(), &vault.ca)
        } else {
            push_body(&vault.address(), "")
        };
        let volumes = SecretVolumes::new();
        let env = volumes.variables(&[("SECRET_FILES", "a=kv/a#k"), ("SECRET_ENV", "app/B=kv/b#k")]);
        let init = Init::listening(&env).await;
        assert_eq!(post(push).await.status, 200);
        // Without its state, `keep` reads both secrets at once.
        let credentials = init.end().await.directory;
        std::fs::remove_file(credentials.path().join(".keep-secrets")).unwrap();
        let mut keep = Init::start_in(credentials, &env, &["keep"]);
        for _ in 0..2 {
            keep.wait_for_log("Updated the files").await;
        }
        let process = child();
        assert!(holds(&process, CLIENT_TOKEN), "the search works");
        // The connections close just after the log lines.
        let zeroed = async {
            while holds(&process, VALUE) {
                sleep(Duration::from_millis(50)).await;
            }
        };
        assert!(timeout(Duration::from_secs(10), zeroed).await.is_ok(), "a value stays in memory; TLS: {has_tls}");
        keep.kill().await;
    }
});
