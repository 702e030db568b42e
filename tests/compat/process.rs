//! A child process: its output, and how it ends.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::time::timeout;

/// Long enough for two busy cores. Cases wait for events, not for this time.
pub(crate) const LIMIT: Duration = Duration::from_secs(60);

pub(crate) struct Running {
    child: Child,
    out: watch::Receiver<String>,
    err: watch::Receiver<String>,
}

#[derive(Debug)]
pub(crate) struct Exited {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Running {
    /// Starts the process. It is killed when this value is dropped.
    pub(crate) fn start(mut command: Command) -> Result<Self> {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().with_context(|| format!("cannot start {command:?}"))?;
        let out = read_output(child.stdout.take().context("no standard output")?);
        let err = read_output(child.stderr.take().context("no standard error")?);
        Ok(Self { child, out, err })
    }

    /// Waits for this text on standard error.
    pub(crate) async fn wait_for_log(&mut self, text: &str) -> Result<()> {
        let missing = {
            let output = timeout(LIMIT, self.err.wait_for(|output| output.contains(text))).await;
            output.map_or(Some("in time"), |output| output.is_err().then_some("before it ended"))
        };
        if let Some(how) = missing {
            bail!("it did not say {text:?} {how}:\n{}", self.printed());
        }
        Ok(())
    }

    pub(crate) fn printed(&self) -> String {
        format!("{}{}", *self.out.borrow(), *self.err.borrow())
    }

    /// Sends SIGTERM and waits for the exit.
    pub(crate) async fn terminate(self) -> Result<Exited> {
        let id = self.child.id().context("it has ended already")?;
        let sent = Command::new("kill").arg(id.to_string()).status().await?;
        ensure!(sent.success(), "SIGTERM could not be sent");
        self.end().await
    }

    pub(crate) async fn end(mut self) -> Result<Exited> {
        let Ok(status) = timeout(LIMIT, self.child.wait()).await else {
            bail!("it does not end:\n{}", self.printed());
        };
        let code = status?.code();
        // The pipes close after the process has exited.
        while self.out.changed().await.is_ok() {}
        while self.err.changed().await.is_ok() {}
        Ok(Exited { code, out: self.out.borrow().clone(), err: self.err.borrow().clone() })
    }
}

impl Exited {
    pub(crate) fn printed(&self) -> String {
        format!("{}{}", self.out, self.err)
    }

    /// Expects this exit code, and all texts on standard error.
    pub(crate) fn expect(&self, code: i32, texts: &[&str]) -> Result<()> {
        ensure!(self.code == Some(code), "exit code {:?} instead of {code}:\n{}", self.code, self.printed());
        for text in texts {
            ensure!(self.err.contains(text), "it does not say {text:?}:\n{}", self.printed());
        }
        Ok(())
    }
}

fn read_output(mut pipe: impl AsyncRead + Unpin + Send + 'static) -> watch::Receiver<String> {
    let (sender, receiver) = watch::channel(String::new());
    tokio::spawn(async move {
        let mut buffer = vec![0; 8 << 10];
        while let Ok(length) = pipe.read(&mut buffer).await {
            if length == 0 {
                return;
            }
            sender.send_modify(|output| output.push_str(&String::from_utf8_lossy(&buffer[..length])));
        }
    });
    receiver
}
