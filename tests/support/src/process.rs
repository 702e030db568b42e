//! Runs a program as a child process. Its output goes to files in the testbed's sandbox, which outlive the process.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use testbed::poll_until;
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// Long enough for two busy cores. Cases wait for events, not for this time.
pub const LIMIT: Duration = Duration::from_secs(60);

/// Killed when dropped.
pub struct Process {
    command: Command,
    child: Child,
    pub output: Output,
}

#[derive(Clone)]
pub struct Output {
    out: PathBuf,
    err: PathBuf,
}

#[derive(Debug)]
pub struct Exited {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Process {
    pub fn start(mut command: Command) -> Result<Self> {
        static STARTED: AtomicUsize = AtomicUsize::new(0);

        let stem = Path::new(testbed::ROOT).join(format!("process-{}", STARTED.fetch_add(1, Ordering::Relaxed)));
        let output = Output { out: stem.with_extension("out"), err: stem.with_extension("err") };
        command.stdin(Stdio::null()).stdout(File::create(&output.out)?).stderr(File::create(&output.err)?);

        let child = command.kill_on_drop(true).spawn();
        let child = child.with_context(|| format!("cannot start {}", command.as_std().get_program().display()))?;
        Ok(Self { command, child, output })
    }

    pub fn id(&self) -> Result<u32> {
        self.child.id().context("the process has exited")
    }

    /// Does not wait for the exit.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let pid = Pid::from_raw(self.id()?.cast_signed()).context("invalid process id")?;
        kill_process(pid, signal).context("cannot send a signal")
    }

    /// Waits for the exit, and runs the same command again. The output is appended.
    pub async fn restart(&mut self) -> Result<()> {
        self.child.wait().await?;
        self.child = self.command.spawn()?;
        Ok(())
    }

    /// Waits until `check` returns true. Fails at once if the process exits before that.
    pub async fn wait_until(&mut self, what: &str, limit: Duration, check: impl AsyncFn() -> bool) -> Result<()> {
        let poll = poll_until(what, limit, || async { Ok(check().await.then_some(())) });
        let result = tokio::select! {
            result = poll => result,
            // It may have printed the expected text just before its exit.
            status = self.child.wait() => check().await.then_some(()).context(format!("no {what} before {}", status?)),
        };
        result.with_context(|| self.output.printed())
    }

    /// Waits for this text on standard error.
    pub async fn wait_for_log(&mut self, text: &str) -> Result<()> {
        let err = self.output.err.clone();
        self.wait_until(&format!("{text:?} in the log"), LIMIT, async || read(&err).contains(text)).await
    }

    pub async fn wait_within(&mut self, limit: Duration) -> Result<Exited> {
        let status = timeout(limit, self.child.wait()).await;
        let status = status.with_context(|| format!("the process does not exit:\n{}", self.output.printed()))??;
        Ok(Exited { code: status.code(), out: read(&self.output.out), err: read(&self.output.err) })
    }

    pub async fn wait(mut self) -> Result<Exited> {
        self.wait_within(LIMIT).await
    }

    /// Sends SIGTERM and waits for the exit.
    pub async fn terminate(self) -> Result<Exited> {
        self.signal(Signal::TERM)?;
        self.wait().await
    }

    /// Sends SIGKILL and waits for the exit.
    pub async fn kill(&mut self) -> Result<()> {
        self.child.kill().await.context("cannot kill the process")
    }
}

impl Output {
    /// Standard output so far, then standard error.
    pub fn printed(&self) -> String {
        read(&self.out) + &read(&self.err)
    }
}

impl Exited {
    pub fn printed(&self) -> String {
        format!("{}{}", self.out, self.err)
    }

    /// Expects this exit code, and all texts on standard error.
    pub fn expect(&self, code: i32, texts: &[&str]) -> Result<()> {
        ensure!(self.code == Some(code), "exit code {:?} instead of {code}:\n{}", self.code, self.printed());
        for text in texts {
            ensure!(self.err.contains(text), "it does not say {text:?}:\n{}", self.printed());
        }
        Ok(())
    }
}

fn read(file: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(file).unwrap_or_default()).into_owned()
}
