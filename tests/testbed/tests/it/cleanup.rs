//! How a testbed ends: with the program's exit code, after a signal, and after SIGKILL.
//!
//! Each case starts a testbed within this one. Its processes can be recognised by their process namespace.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use testbed::Signal;

const LIMIT: Duration = Duration::from_secs(20);
/// The kernel sends no event when a namespace is empty.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// init, the program, etcd, the Kubernetes servers and Vault.
const PROCESSES: usize = 7;

type Case = fn() -> Result<()>;

pub(crate) const ALL: [(&str, Case); 3] = [
    ("nothing_remains_after_sigkill", after_sigkill),
    ("sigterm_stops_a_testbed", after_sigterm),
    ("run_returns_the_exit_code", exit_code),
];

fn after_sigkill() -> Result<()> {
    let (mut child, inside) = up()?;
    let processes = inside.processes()?;
    ensure!(processes.len() >= PROCESSES, "where are the servers? {processes:?}");
    child.kill()?;
    child.wait()?;
    inside.wait_until_gone()
}

fn after_sigterm() -> Result<()> {
    let (mut child, inside) = up()?;
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, Signal::TERM)?;
    let status = child.wait()?;
    ensure!(status.success(), "{status}");
    inside.wait_until_gone()
}

fn exit_code() -> Result<()> {
    let status = testbed_command()
        .args(["run", "--", "sh", "-c", "kubectl get serviceaccount default && test -n \"$VAULT_ADDR\" && exit 7"])
        .stdout(Stdio::null())
        .status()?;
    ensure!(status.code() == Some(7), "{status}");
    Ok(())
}

fn testbed_command() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_testbed"));
    command.env_remove("KV_TESTBED_INSIDE");
    command
}

/// The processes of an inner testbed.
struct Inside {
    /// The process namespace. `unshare` waits for it from outside.
    namespace: PathBuf,
    unshare: String,
}

/// Starts `testbed up`.
fn up() -> Result<(Child, Inside)> {
    let mut child = testbed_command().arg("up").stdout(Stdio::piped()).spawn().context("cannot start testbed")?;
    let stdout = child.stdout.take().context("no stdout")?;
    let mut init = None;
    for line in BufReader::new(stdout).lines() {
        let line = line?;
        if let Some((_, rest)) = line.split_once("exec --pid ") {
            init = rest.split(' ').next().map(str::to_owned);
        }

        if line.contains("Ctrl-C stops the testbed") {
            let init = init.context("testbed up does not say how to join it")?;
            let status = fs::read_to_string(format!("/proc/{init}/status"))?;
            let parent = status.lines().find_map(|line| line.strip_prefix("PPid:")).context("no parent")?;
            let namespace = fs::read_link(format!("/proc/{init}/ns/pid"))?;
            return Ok((child, Inside { namespace, unshare: format!("/proc/{}", parent.trim()) }));
        }
    }

    anyhow::bail!("testbed up did not come up: {}", child.wait()?)
}

impl Inside {
    fn processes(&self) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for entry in fs::read_dir("/proc")? {
            let path = entry?.path();
            // A process may end during the search.
            if fs::read_link(path.join("ns/pid")).is_ok_and(|namespace| namespace == self.namespace) {
                found.push(fs::read_to_string(path.join("comm")).unwrap_or_default().trim().to_owned());
            }
        }

        Ok(found)
    }

    /// Its mounts and its tmpfs disappear with the last process of their namespace.
    fn wait_until_gone(&self) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        loop {
            let left = self.processes()?;
            let unshare = fs::exists(&self.unshare)?;
            if left.is_empty() && !unshare {
                return Ok(());
            }

            ensure!(Instant::now() < deadline, "still there: {left:?}, unshare: {unshare}");

            #[expect(clippy::disallowed_methods, reason = "this test has no runtime")]
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
