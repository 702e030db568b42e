//! Reloads certificates, keys and CAs when their files change on disk.

use std::sync::Arc;

use tokio::time::sleep;

use crate::metrics::{Metrics, TlsUse};
use util::causes::with_causes;
use util::files::{POLL_INTERVAL, WatchedFiles};

/// Calls `load` whenever the `watched` certificate files change, forever. Results are logged and counted.
///
/// After an error the old content stays in use, and `load` is tried again, because a certificate may become valid later.
/// The same error is reported once. Create `watched` before the first read of the files, so that no change is missed.
pub(crate) async fn run(
    mut watched: WatchedFiles,
    used: TlsUse,
    metrics: Arc<Metrics>,
    mut load: impl FnMut() -> Result<(), tls::Error> + Send,
) {
    let mut failing = false;
    loop {
        sleep(POLL_INTERVAL).await;
        let changed = watched.changed();
        if !changed && !failing {
            continue;
        }

        let loaded = load();
        failing = loaded.is_err();

        if failing && !changed {
            continue;
        }

        metrics.tls_reloaded(used, failing);
        match loaded {
            Ok(()) => tracing::info!(tls.use = used.label(), "changed files are now in use"),
            Err(error) => tracing::warn!(
                tls.use = used.label(),
                cause = with_causes(&error),
                "changed files cannot be used; their previous content stays in use"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use delivery::clock::SystemClock;

    #[tokio::test(start_paused = true)]
    async fn changes_before_the_first_check_are_loaded() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let watched = WatchedFiles::new([file.path().to_owned()]);
        std::fs::write(file.path(), "another").unwrap();

        let metrics = Arc::new(Metrics::new(Arc::new(SystemClock)).unwrap());
        let loads = AtomicUsize::new(0);
        let load = || {
            loads.fetch_add(1, Ordering::Relaxed);
            Ok(())
        };

        let reloading = run(watched, TlsUse::Metrics, metrics, load);
        assert!(tokio::time::timeout(3 * POLL_INTERVAL, reloading).await.is_err(), "it runs forever");
        assert_eq!(loads.into_inner(), 1);
    }
}
