//! Runs programs as child processes.

use anyhow::{Context as _, Result};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;

/// Sends a signal, and does not wait for the exit.
pub fn signal(child: &Child, signal: Signal) -> Result<()> {
    let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("the process has exited")?;
    kill_process(pid, signal).context("cannot send a signal")
}
