//! Runs the testbed in its own user, network, mount and process namespaces.
//!
//! The process starts itself again with `setpriv` and `unshare`, before any thread exists. Three processes run: the
//! outer one, which forwards signals and the exit code; the init of the process namespace ([`init`]); and the program
//! itself with its original arguments.
//!
//! Nothing remains after an exit or a crash: all files are on a tmpfs in the mount namespace, and all processes are
//! in the process namespace. If the outer process dies, its parent-death signal kills `unshare`, then the init, and
//! the kernel kills the rest. In addition, the init exits when a pipe from the outer process closes.

mod init;

use std::env;
use std::ffi::OsString;
use std::fs;
use std::io::{PipeWriter, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context as _, Result, bail};
use rustix::io::{FdFlags, fcntl_setfd};
use tokio::signal::unix::{SignalKind, signal};

pub use self::init::ROOT;
use self::init::{EXIT_SIGNAL_BASE, INSIDE_ENV};
use crate::agent;
use crate::servers::{self, Servers};

/// The first argument of the namespace's init.
pub(crate) const INIT_ARG: &str = "__testbed-init";
/// The paths of the servers, because nothing can be downloaded in the sandbox.
const SERVERS_ENV: &str = "KV_TESTBED_SERVERS";
/// The exit code if the sandbox fails, different from those of the program (as in `env`).
const EXIT_SANDBOX: i32 = 125;
/// Kernel settings, each with the value that forbids user namespaces and one that allows them.
const USER_NAMESPACE_SETTINGS: [(&str, &str, &str); 3] = [
    ("user.max_user_namespaces", "0", "15000"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
];

/// Makes sure that the program runs in the private network.
///
/// Call this first in `main`, before any thread starts. Outside of the sandbox it gets the servers if needed, runs
/// the program again in the sandbox, and exits with its exit code. In the sandbox it returns at once. It also handles
/// the hidden commands that start containers.
pub fn enter() {
    let first = env::args_os().nth(1).unwrap_or_default();
    if first == agent::CONTAINER_ARG {
        agent::become_container();
    }

    if first == INIT_ARG {
        std::process::exit(report(init::run()));
    }
    if env::var_os(INSIDE_ENV).is_none() {
        std::process::exit(report(run_inside()));
    }
}

/// Whether this process runs in a testbed's sandbox.
#[must_use]
pub fn is_inside() -> bool {
    env::var_os(INSIDE_ENV).is_some()
}

/// The servers from the outer process.
pub(crate) fn servers() -> Result<Servers> {
    let json =
        env::var(SERVERS_ENV).context("not inside the testbed's network: call testbed::enter() first in main")?;
    serde_json::from_str(&json).with_context(|| format!("{SERVERS_ENV} is not what enter() wrote"))
}

/// The host's process id of the namespace's init, for `nsenter --target`.
pub fn host_pid() -> Result<u32> {
    let pid = env::var(INSIDE_ENV).context("not inside the testbed's network")?;
    pid.parse().with_context(|| format!("{INSIDE_ENV}={pid} is not a process id"))
}

/// The process ids of all running testbeds, outside of their sandboxes.
pub fn find_running() -> Result<Vec<u32>> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc").context("cannot read /proc")? {
        let Ok(pid) = entry?.file_name().to_string_lossy().parse::<u32>() else {
            continue;
        };

        // Skips processes that have just ended or belong to other users.
        let Ok(arguments) = fs::read(format!("/proc/{pid}/cmdline")) else {
            continue;
        };

        let is_init = arguments.split(|byte| *byte == 0).nth(1) == Some(INIT_ARG.as_bytes());
        if is_init && Path::new(&format!("/proc/{pid}/root{ROOT}/env")).exists() {
            found.push(pid);
        }
    }

    found.sort_unstable();
    Ok(found)
}

/// The command that enters the testbed with this process id.
#[must_use]
pub fn join_command(pid: u32) -> Vec<String> {
    let pid = pid.to_string();
    ["nsenter", "--target", &pid, "--user", "--preserve-credentials", "--mount", "--net", "--pid", "--"]
        .map(str::to_owned)
        .to_vec()
}

fn report(result: Result<i32>) -> i32 {
    result.unwrap_or_else(|error| {
        eprintln!("testbed: {error:#}");
        EXIT_SANDBOX
    })
}

fn run_inside() -> Result<i32> {
    let namespaces = choose_namespaces()?;
    let servers = servers::locate()?;

    let (reader, writer) = std::io::pipe().context("cannot create a pipe")?;
    // The init inherits only the reading end, so that the pipe closes if this process dies.
    fcntl_setfd(&reader, FdFlags::empty()).context("cannot pass the pipe to the sandbox")?;

    let mut command = Command::new("setpriv");
    command
        .args(["--pdeathsig", "KILL", "unshare"])
        .args(namespaces)
        .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--"])
        .arg(env::current_exe().context("cannot find the path of this program")?)
        .arg(INIT_ARG)
        .arg(reader.as_raw_fd().to_string())
        .args(env::args_os().skip(1))
        .env(SERVERS_ENV, serde_json::to_string(&servers)?);

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let code = runtime.block_on(supervise(command, writer));
    drop(reader);
    code
}

/// Waits for the sandbox, and forwards signals.
async fn supervise(command: Command, mut writer: PipeWriter) -> Result<i32> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;

    let mut child = tokio::process::Command::from(command)
        .spawn()
        .context("cannot start setpriv (Debian, Ubuntu: apt install util-linux)")?;
    loop {
        let signal = tokio::select! {
            status = child.wait() => {
                let status = status.context("cannot wait for the sandbox")?;
                return Ok(status.code().unwrap_or_else(|| {
                    EXIT_SIGNAL_BASE + status.signal().unwrap_or_default()
                }));
            }
            // From a terminal the program also gets Ctrl-C directly, but perhaps before it runs. A second one is
            // harmless.
            _ = interrupt.recv() => SignalKind::interrupt(),
            _ = terminate.recv() => SignalKind::terminate(),
            _ = hangup.recv() => SignalKind::hangup(),
        };

        // Fails if the sandbox is ending; its status follows.
        let _ = writeln!(writer, "{}", signal.as_raw_value());
    }
}

/// Uses a user namespace if allowed, or none if the user is root.
fn choose_namespaces() -> Result<Vec<OsString>> {
    let user: Vec<OsString> = ["--user", "--map-root-user"].map(OsString::from).to_vec();
    let rootless = probe(&user)?;
    if rootless.status.success() {
        return Ok(user);
    }
    if rustix::process::geteuid().is_root() && probe(&[])?.status.success() {
        return Ok(Vec::new());
    }

    let read = |setting: &str| fs::read_to_string(Path::new("/proc/sys").join(setting.replace('.', "/"))).ok();
    bail!(namespace_error(&String::from_utf8_lossy(&rootless.stderr), read))
}

/// One line with the cause and the remedy. `read` returns the value of a kernel setting.
fn namespace_error(stderr: &str, read: impl Fn(&str) -> Option<String>) -> String {
    let forbids = |(setting, value, _): &(&str, &str, &str)| read(setting).is_some_and(|now| now.trim() == *value);
    let remedy = match USER_NAMESPACE_SETTINGS.into_iter().find(forbids) {
        Some((setting, value, allows)) => format!("{setting} is {value}; run `sudo sysctl -w {setting}={allows}`"),
        None => "run as root, or start the container with --privileged".to_owned(),
    };

    let cause = stderr.split_whitespace().collect::<Vec<_>>().join(" ");
    format!("this machine does not allow unprivileged user namespaces ({cause}): {remedy}")
}

fn probe(user: &[OsString]) -> Result<Output> {
    Command::new("unshare")
        .args(user)
        .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "true"])
        .stdin(Stdio::null())
        .output()
        .context("cannot start unshare (Debian, Ubuntu: apt install util-linux)")
}

/// Creates a directory for a testbed in this sandbox. Returns its number, from 1, and its path.
pub(crate) fn claim_directory() -> Result<(u8, PathBuf)> {
    for number in 1..=u8::MAX {
        let path = Path::new(ROOT).join(number.to_string());
        match fs::create_dir(&path) {
            Ok(()) => return Ok((number, path)),
            Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {}
            Err(error) => {
                return Err(error).with_context(|| format!("cannot create {}", path.display()));
            }
        }
    }

    bail!("255 testbeds were started in one process: start fewer, or in processes of their own")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_namespaces_get_one_line_with_a_remedy() {
        let stderr = "unshare: write failed /proc/self/uid_map: Operation not permitted\n";
        // On Ubuntu 24.04, only AppArmor forbids them.
        let ubuntu = namespace_error(stderr, |_| Some("1\n".to_owned()));
        assert!(ubuntu.ends_with("`sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`"), "{ubuntu}");
        assert!(ubuntu.contains("Operation not permitted") && !ubuntu.contains('\n'), "{ubuntu}");
        assert!(namespace_error(stderr, |_| None).ends_with("--privileged"));
    }
}
