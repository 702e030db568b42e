//! What the cases share: the controller's metrics, files of this repository, and `promtool`.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;

use delivery::clock::SystemClock;
use kubernetes_vault::metrics::Metrics;
use metric_catalogue::Description;
use support::paths::repository;
use watcher::WatcherMetrics;

pub(crate) fn metrics() -> Metrics {
    Metrics::new(Arc::new(SystemClock)).unwrap()
}

/// Those of the controller and of the watcher.
pub(crate) fn descriptions() -> Vec<Description> {
    [metrics().descriptions(), WatcherMetrics::new().unwrap().descriptions()].concat()
}

pub(crate) fn path(relative: &str) -> PathBuf {
    repository().join(relative)
}

pub(crate) fn read(relative: &str) -> String {
    std::fs::read_to_string(path(relative)).unwrap_or_else(|error| panic!("{relative}: {error}"))
}

/// Returns promtool's output and whether it succeeded.
pub(crate) fn promtool(arguments: &[&str], input: &[u8]) -> (bool, String) {
    let mut child = Command::new("promtool")
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("promtool cannot be started ({error}); scripts/prerequisites installs it"));
    child.stdin.take().unwrap().write_all(input).unwrap();

    let output = child.wait_with_output().unwrap();
    let text = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap()).concat();
    (output.status.success(), text)
}
