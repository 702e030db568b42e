//! Sets up logging, in the Go version's text format or as JSON.
//!
//! Secrets cannot be logged: token and secret types have no `Debug` and no `Display`.

use tracing_subscriber::EnvFilter;

use config::{Format, Level};
use util::print::Paint;

/// openraft logs a warning for each unanswered message, thirty per second for each replica that is down, and several
/// errors for a failure that ends Raft, such as a full disk. The controller logs both cases itself, once and with a
/// remedy. Other errors of openraft are kept.
const RAFT: &str = "openraft=error,openraft::core=off,openraft::raft=off,openraft::storage=off,\
                    openraft::replication::stream_state=off";

/// Starts logging to standard error. Only the controller's own modules log at `debug`: debug messages of libraries
/// might contain secrets.
pub fn start(level: Level, format: Format) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let filter = EnvFilter::try_new(directives(level))?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).with_target(false);
    match format {
        Format::Text => builder.with_ansi(Paint::of(&std::io::stderr()).is_coloured()).try_init(),
        Format::Json => builder.json().flatten_event(true).try_init(),
    }
}

fn directives(level: Level) -> String {
    let (own, others) = match level {
        Level::Debug => ("debug", "warn"),
        Level::Info => ("info", "warn"),
        Level::Warn => ("warn", "warn"),
        Level::Error => ("error", "error"),
    };
    format!("{others},{RAFT},kubernetes_vault={own}")
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    #[derive(Clone, Default)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Written {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn repeated_errors_of_openraft_are_not_logged() {
        for level in [Level::Debug, Level::Info, Level::Warn, Level::Error] {
            let written = Written::default();
            let writer = written.clone();
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(EnvFilter::try_new(directives(level)).unwrap())
                .with_writer(move || writer.clone())
                .finish();
            tracing::subscriber::with_default(subscriber, || {
                tracing::warn!(target: "openraft::core::heartbeat::worker", "a heartbeat");
                tracing::error!(target: "openraft::replication::snapshot_transmitter", "a failure");
                // Targets that openraft 0.10.0-alpha.37 uses for a full disk.
                tracing::error!(target: "openraft::storage::callback", "an end");
                tracing::error!(target: "openraft::core::raft_core", "an end");
                tracing::error!(target: "openraft::raft::raft_inner", "an end");
                tracing::error!("own");
            });
            let text = String::from_utf8(written.0.lock().clone()).unwrap();
            assert!(!text.contains("a heartbeat") && !text.contains("an end"), "{text}");
            assert!(text.contains("a failure") && text.contains("own"), "{text}");
        }
    }
}
