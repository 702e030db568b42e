//! All responses share one budget. Within it, the default memory limit of the containers is enough.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::keep_memory::child;
use crate::support::fake_vault::{Answer, FakeVault, REVOKE};
use crate::support::harness::{CLIENT_TOKEN, End, sandboxed_test};
use crate::support::rig::{Rig, answer};
use crate::support::secrets::{SecretVolumes, engines};

const MEMORY_LIMIT: usize = 64 << 20;

/// The memory volumes count against the limit too: 16 MiB during an update. But the code of a debug build takes over
/// 8 MiB more than that of the image.
const PEAK_BYTES_MAX: usize = MEMORY_LIMIT - (8 << 20);

/// Four responses with such a value fit into the budget.
const LARGE_BYTES: usize = (2 << 20) - 200;

const TOO_LARGE: &str = "the secrets have more than 8 MiB in all";

/// The most resident memory that the program has had so far.
fn peak_bytes() -> usize {
    let status = std::fs::read_to_string(child().join("status")).unwrap();
    let kib = status.split_once("VmHWM:").unwrap().1.split_whitespace().next().unwrap();

    kib.parse::<usize>().unwrap() << 10
}

/// Vault sends a long response without its length.
fn chunked(body: String) -> Answer {
    Answer::WithHeaders(200, &[("transfer-encoding", "chunked")], body)
}

fn large_value() -> String {
    format!(r#"{{"k":"small","large":"{}"}}"#, "x".repeat(LARGE_BYTES))
}

fn short_keys(count: usize) -> String {
    let members: Vec<_> = (0..count).map(|n| format!(r#""{n:05x}":0"#)).collect();

    format!("{{{}}}", members.join(","))
}

fn lines(count: usize, line: impl Fn(usize) -> String) -> String {
    (0..count).map(|n| line(n) + "\n").collect()
}

/// Runs the init container against a Vault that has `data` at each path below `old/`, and checks its memory.
async fn deliver_within_the_limit(data: String, files: &str) -> End {
    let peak = Arc::new(AtomicUsize::new(usize::MAX));
    let measured = Arc::clone(&peak);
    let vault = FakeVault::start(move |path, _| {
        // This is its last request, also after a failure.
        if path == REVOKE {
            measured.store(peak_bytes(), Ordering::Relaxed);
        }
        if path.starts_with("old/") { chunked(format!(r#"{{"data":{data}}}"#)) } else { engines(path) }
    })
    .await;

    let volumes = SecretVolumes::new();
    let end = volumes.pushed(&vault, &[("SECRET_FILES", files), ("DISCARD_TOKEN", "true")]).await.end().await;

    let peak = peak.load(Ordering::Relaxed);
    assert!(peak < PEAK_BYTES_MAX, "the peak is {} MiB", peak >> 20);
    end
}

sandboxed_test!(many_short_keys_fit_into_the_memory, async {
    let end = deliver_within_the_limit(short_keys(9_000), &lines(60, |n| format!("{n}=old/{n}#00001"))).await;

    assert_eq!(end.code, Some(0), "{}", end.log);
});

sandboxed_test!(references_into_a_large_object_fit_too, async {
    let data = format!(r#"{{"object":{}}}"#, short_keys(200_000));
    let end = deliver_within_the_limit(data, &lines(256, |n| format!("{n}=old/a#object.{n:05x}"))).await;

    assert_eq!(end.code, Some(0), "{}", end.log);
});

sandboxed_test!(too_many_escapes_are_refused_within_the_memory, async {
    for (options, message) in [
        (" format=properties", "the file has more than 8 MiB"),
        ("#k encode=json", "the encoded value has more than 8 MiB"),
    ] {
        let data = format!(r#"{{"k":"{}"}}"#, "'".repeat(LARGE_BYTES));
        let end = deliver_within_the_limit(data, &format!("a=old/a{options}")).await;

        assert!(end.message.contains(message), "{}", end.message);
    }
});

sandboxed_test!(too_large_secrets_are_refused_within_the_memory, async {
    let end = deliver_within_the_limit(large_value(), &lines(20, |n| format!("{n}=old/{n}#k"))).await;

    assert!(end.message.contains(TOO_LARGE), "{}", end.message);
});

sandboxed_test!(unfinished_leases_count_and_end_with_the_token, async {
    let start = format!(r#"{{"lease_id":"a","lease_duration":60,"data":{}"#, large_value());
    let script =
        move |path: &str, _| if path.starts_with("db/") { Answer::Unfinished(start.clone()) } else { engines(path) };
    let vault = FakeVault::start(script).await;
    let volumes = SecretVolumes::new();

    let end = volumes.deliver(&vault, &lines(5, |n| format!("{n}=db/creds/{n}#k"))).await;
    volumes.assert_failed(&end, 10, TOO_LARGE);
    assert_eq!(vault.tokens_at(REVOKE), [CLIENT_TOKEN]);
});

sandboxed_test!(failed_try_gives_its_bytes_back, async {
    let vault = FakeVault::start(|path, n| match n {
        _ if !path.starts_with("old/") => engines(path),
        0 => Answer::Json(502, "x".repeat(LARGE_BYTES)),
        _ => chunked(format!(r#"{{"data":{}}}"#, large_value())),
    })
    .await;

    let end = SecretVolumes::new().deliver(&vault, &lines(4, |n| format!("{n}=old/{n}#k"))).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
});

/// Each token is soon due. A read of a secret that expires does not wait for other reads.
fn token(n: usize, bytes: usize) -> String {
    format!(r#"{{"data":{{"ttl":3,"token":"{n}{}"}}}}"#, "x".repeat(bytes))
}

sandboxed_test!(sidecar_updates_all_that_the_init_container_accepts, async {
    let rig = Rig::with(
        |path, n, value| if path.starts_with("db/") { chunked(token(n, LARGE_BYTES)) } else { answer(path, n, value) },
    )
    .await;
    let mut keep = rig.start(&[("SECRET_FILES", &lines(4, |n| format!("{n}=db/{n}#token")))]).await;

    // Twice the budget passes through it.
    for _ in 0..8 {
        keep.wait_for_log("Updated the files").await;
    }

    let peak = peak_bytes();
    assert!(peak < PEAK_BYTES_MAX, "the peak is {} MiB", peak >> 20);
    assert!(!keep.kill().await.log.contains(TOO_LARGE));
});

sandboxed_test!(sidecar_limits_secrets_that_have_grown, async {
    let rig = Rig::with(|path, n, value| match n {
        _ if !path.starts_with("db/") => answer(path, n, value),
        0 => chunked(token(n, 1)),
        _ => Answer::Unfinished(token(n, LARGE_BYTES)),
    })
    .await;
    let mut keep = rig.start(&[("SECRET_FILES", &lines(12, |n| format!("{n}=db/{n}#token")))]).await;

    for _ in 0..8 {
        assert!(keep.wait_for_log(TOO_LARGE).await.contains("The last files stay."));
    }

    let peak = peak_bytes();
    assert!(peak < PEAK_BYTES_MAX, "the peak is {} MiB", peak >> 20);
    assert_eq!(rig.volumes.file("0"), "0x");
});
