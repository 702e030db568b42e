//! What the two commands that keep running need: the controller and the watcher.

use rustix::process::{Resource, Rlimit, setrlimit};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// Memory contains secrets such as vault.token.
pub fn forbid_core_dumps() {
    // A limit of one byte is too small for any file. Linux ignores a limit of 0 if dumps are piped to a program such as
    // systemd-coredump, but respects 1. If this fails, a stricter limit is already set.
    let one_byte = Rlimit { current: Some(1), maximum: Some(1) };
    let _ = setrlimit(Resource::Core, one_byte);
}

pub async fn stop_on_signal(stop: CancellationToken) {
    let (Ok(mut terminate), Ok(mut interrupt)) = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        tracing::warn!(
            "signals cannot be handled: this process will exit without finishing pushes that are in progress"
        );
        return;
    };

    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }

    stop.cancel();
}
