//! Sets up logging, in the Go version's text format or as JSON.
//!
//! Secrets cannot be logged: token and secret types have no `Debug` and no `Display`.

mod line;

use tracing::Dispatch;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::JsonFields;
use tracing_subscriber::util::SubscriberInitExt as _;

use self::line::{JsonLine, TextLine};
use config::{Format, Level};
use util::print::Paint;

/// Libraries log Rust's debug output, and kube even whole responses. They also return these errors, and the controller
/// logs them itself, once and with a remedy. Only two failures are known to the library alone: a snapshot that cannot
/// be sent, and a CA of the API server that cannot be read again.
const LIBRARIES: &str = "off,openraft::replication::snapshot_transmitter=error";
const API_SERVER_CA: &str = "kube_client::client::tls";

/// Starts logging to standard error.
pub fn start(level: Level, format: Format) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let filter = EnvFilter::try_new(directives(level))?;
    let is_coloured = Paint::of(&std::io::stderr()).is_coloured();

    Ok(logger(filter, format, is_coloured, std::io::stderr).try_init()?)
}

fn logger<W>(filter: EnvFilter, format: Format, is_coloured: bool, writer: W) -> Dispatch
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(writer);

    match format {
        Format::Text => builder.with_ansi(is_coloured).event_format(TextLine).into(),
        Format::Json => builder.fmt_fields(JsonFields::new()).event_format(JsonLine).into(),
    }
}

fn directives(level: Level) -> String {
    let (own, others) = match level {
        Level::Debug => ("debug", "warn"),
        Level::Info => ("info", "warn"),
        Level::Warn => ("warn", "warn"),
        Level::Error => ("error", "error"),
    };
    format!("{LIBRARIES},{API_SERVER_CA}={others},kubernetes_vault={own}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The timestamp is left out.
    fn line_in_span(format: Format) -> String {
        let written = tempfile::NamedTempFile::new().unwrap();
        let filter = EnvFilter::new(directives(Level::Warn));

        tracing::dispatcher::with_default(&logger(filter, format, false, written.reopen().unwrap()), || {
            let _span = tracing::error_span!("delivery", pod = %"a/web", pod.uid = %"1").entered();
            tracing::warn!(cause = "a \"b\"", duration_ms = 3, "not {}", "delivered");
        });

        let text = std::fs::read_to_string(written.path()).unwrap();
        text.split_once('Z').unwrap().1.to_owned()
    }

    #[test]
    fn fields_of_a_span_look_like_those_of_the_line() {
        let text = r#"  WARN not delivered pod=a/web pod.uid=1 cause="a \"b\"" duration_ms=3"#;
        assert_eq!(line_in_span(Format::Text), format!("{text}\n"));

        let own = r#""cause":"a \"b\"","duration_ms":3,"message":"not delivered""#;
        let json = format!(r#"","level":"WARN",{own},"pod":"a/web","pod.uid":"1"}}"#);
        assert_eq!(line_in_span(Format::Json), format!("{json}\n"));
    }

    #[test]
    fn libraries_log_only_what_they_do_not_return() {
        for level in [Level::Debug, Level::Info, Level::Warn, Level::Error] {
            let written = tempfile::NamedTempFile::new().unwrap();
            let subscriber = tracing_subscriber::fmt()
                .with_env_filter(EnvFilter::try_new(directives(level)).unwrap())
                .with_writer(written.reopen().unwrap())
                .finish();
            tracing::subscriber::with_default(subscriber, || {
                tracing::warn!(target: "openraft::core::heartbeat::worker", "a heartbeat");
                tracing::error!(target: "openraft::replication::snapshot_transmitter", "a failure");
                // Targets that openraft uses for a full disk.
                tracing::error!(target: "openraft::storage::callback", "an end");
                tracing::error!(target: "openraft::core::raft_core", "an end");
                tracing::error!(target: "openraft::raft::raft_inner", "an end");

                tracing::warn!(target: "kube_client::client", "eof in poll");
                tracing::error!(target: "kube_client::client::builder", "failed with status");
                tracing::warn!(target: "kube_runtime::watcher", "watcher error 403");
                tracing::error!(target: "kube_client::client::tls", "stale roots");
                tracing::error!("own");
            });

            let text = std::fs::read_to_string(written.path()).unwrap();
            assert_eq!(text.lines().count(), 3, "{text}");
            assert!(["a failure", "stale roots", "own"].iter().all(|words| text.contains(words)), "{text}");
        }
    }
}
