//! Runs the servers as child processes, each with a log file.
//!
//! A wait for a server fails at once if the server has exited. The error contains the end of the log.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::time::Instant;

/// The length of the log excerpt in an error.
const TAIL_BYTES: usize = 3000;
/// A thread stops when it is scheduled next; a busy machine may take a while.
const STOP_LIMIT: Duration = Duration::from_secs(10);
/// The pause between two checks.
const POLL: Duration = Duration::from_millis(25);

#[derive(Debug)]
pub(crate) struct Server {
    name: &'static str,
    child: Child,
    log: PathBuf,
}

impl Server {
    /// Starts a program. Its output is appended to `<directory>/<name>.log`.
    pub(crate) fn spawn(name: &'static str, program: &Path, arguments: &[String], directory: &Path) -> Result<Self> {
        let log = directory.join(format!("{name}.log"));
        let file = File::options()
            .create(true)
            .append(true)
            .open(&log)
            .with_context(|| format!("cannot open {}", log.display()))?;

        let child = Command::new(program)
            .args(arguments)
            .env("HOME", directory)
            // Go then collects garbage half as often. The tests are short of CPU time, and not of memory.
            .env("GOGC", "200")
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file)
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {}", program.display()))?;
        Ok(Self { name, child, log })
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.child.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        let pid = pid.with_context(|| format!("{} has exited", self.name))?;
        kill_process(pid, signal).with_context(|| format!("cannot signal {}", self.name))
    }

    /// Sends SIGSTOP, and waits until every thread has stopped: before that, one may still answer.
    pub(crate) async fn pause(&mut self) -> Result<()> {
        self.signal(Signal::STOP)?;
        let threads = format!("/proc/{}/task", self.child.id().context("the process has exited")?);
        self.wait_until("pause", STOP_LIMIT, || async {
            for thread in fs::read_dir(&threads)? {
                let status = fs::read_to_string(thread?.path().join("stat"))?;
                let state = status.rsplit_once(") ").and_then(|(_, rest)| rest.chars().next());
                ensure!(state == Some('T'), "a thread still runs");
            }
            Ok(())
        })
        .await
    }

    /// Repeats `check` until it succeeds. Fails at the time limit, or if the process has exited.
    pub(crate) async fn wait_until<F, Fut>(&mut self, what: &str, limit: Duration, check: F) -> Result<()>
    where
        F: Fn() -> Fut,
        Fut: Future<Output = Result<()>>,
    {
        let deadline = Instant::now() + limit;
        loop {
            let error = match check().await {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };

            if let Some(status) = self.child.try_wait()? {
                bail!("{} exited ({status}) before {what}:\n{}", self.name, tail(&self.log));
            }
            if Instant::now() >= deadline {
                bail!("{}: no {what} after {limit:?}: {error:#}\n{}", self.name, tail(&self.log));
            }

            tokio::time::sleep(POLL).await;
        }
    }

    /// Sends SIGTERM, and SIGKILL after the grace period.
    pub(crate) async fn stop(&mut self, grace: Duration) {
        // Fails if the process has already exited.
        if self.signal(Signal::TERM).is_ok() && tokio::time::timeout(grace, self.child.wait()).await.is_err() {
            let _ = self.child.kill().await;
        }
    }

    /// Sends SIGKILL, like a crash.
    pub(crate) async fn kill(&mut self) {
        let _ = self.child.kill().await;
    }
}

/// Repeats `check` until it returns a value, or fails at the time limit.
pub async fn poll_until<T, F, Fut>(what: &str, limit: Duration, mut check: F) -> Result<T>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<Option<T>>>,
{
    let deadline = Instant::now() + limit;
    loop {
        if let Some(value) = check().await? {
            return Ok(value);
        }
        if Instant::now() >= deadline {
            bail!("no {what} after {limit:?}");
        }

        tokio::time::sleep(POLL).await;
    }
}

/// The end of a log file, from the beginning of a line.
pub(crate) fn tail(log: &Path) -> String {
    let text = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text[text.len().saturating_sub(TAIL_BYTES)..]).into_owned();
    text.split_once('\n').map_or(text.clone(), |(_, rest)| rest.to_owned())
}
