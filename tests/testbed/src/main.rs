//! The command `testbed`: starts a cluster with Vault.

use std::ffi::OsString;
use std::fs;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context as _, Result, bail};
use clap::{Args, Parser, Subcommand};
use testbed::{Builder, ControlPlaneOptions, Image, Testbed, VaultOptions};
use tokio::signal::unix::{SignalKind, signal};

/// The images of `deploy/`: the variable that names the program, the image, and the program's path in it.
const IMAGES: [(&str, &str, &str); 3] = [
    // The manifests call the controller by its name, and mount a directory at /kubernetes-vault.
    ("KV_CONTROLLER_BIN", "localhost/kubernetes-vault/controller", "/app/kubernetes-vault"),
    ("KV_INIT_BIN", "localhost/kubernetes-vault/init", "/kubernetes-vault-init"),
    ("KV_SAMPLE_BIN", "localhost/kubernetes-vault/sample-app", "/app/sample-app"),
];
const PATH: &str = "/app:/usr/bin:/bin";
/// Runs a command with the variables of [`write_environment`].
const IN_ENVIRONMENT: &str = ". /run/testbed/env && exec \"$@\"";

/// A real Kubernetes control plane and a real Vault on a private network, without root and without Docker.
///
/// Pods can use the images of `deploy/` if KV_CONTROLLER_BIN, KV_INIT_BIN and KV_SAMPLE_BIN name the programs.
/// The image `busybox` has the shell and the tools of this machine.
#[derive(Parser)]
#[command(name = "testbed")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Download or build the servers, once per machine.
    Build {
        /// Print the paths of kube-apiserver, etcd and Vault. The other Kubernetes programs are next to the first.
        #[arg(long)]
        print: bool,
        /// Also get Helm. Its path is the last.
        #[arg(long)]
        helm: bool,
    },
    /// Run a cluster until Ctrl-C, and print how to use it.
    Up(ClusterArgs),
    /// Start a cluster, run a command in it, and exit with the command's exit code.
    Run {
        #[command(flatten)]
        cluster: ClusterArgs,
        /// The command and its arguments.
        #[arg(last = true, required = true)]
        command: Vec<OsString>,
    },
    /// Run a command in a cluster that `testbed up` has started.
    Exec {
        /// The process id that `testbed up` printed. Needed if several testbeds run.
        #[arg(long)]
        pid: Option<u32>,
        /// The command and its arguments.
        #[arg(last = true, required = true)]
        command: Vec<OsString>,
    },
}

#[derive(Args)]
struct ClusterArgs {
    /// Run a local program instead of an image. The container has it in /app, which is on its PATH.
    #[arg(long = "image", value_name = "NAME=PATH")]
    images: Vec<String>,
    /// Serve Vault over TLS.
    #[arg(long)]
    vault_tls: bool,
    /// Record each request to the API server in audit.log, beside the kubeconfig.
    #[arg(long)]
    audit: bool,
    /// The number of nodes.
    #[arg(long, default_value_t = 1)]
    nodes: u8,
}

fn main() -> ExitCode {
    // The hidden commands come first, because clap does not know their arguments.
    let hidden = std::env::args_os().nth(1).is_some_and(|first| first.to_string_lossy().starts_with("__testbed"));
    if hidden {
        testbed::enter();
    }

    match run(Cli::parse().command) {
        Ok(code) => code,
        Err(error) => {
            eprintln!("testbed: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<ExitCode> {
    match command {
        Command::Build { print, helm } => {
            let servers = testbed::locate()?;
            let mut programs = vec![servers.api_server, servers.etcd, servers.vault];
            if helm {
                programs.push(testbed::helm()?);
            }
            if print {
                programs.iter().for_each(|program| println!("{}", program.display()));
            }

            Ok(ExitCode::SUCCESS)
        }
        Command::Up(cluster) => {
            testbed::enter();
            testbed::block_on(up(&cluster))
        }
        Command::Run { cluster, command } => {
            testbed::enter();
            testbed::block_on(run_in_new(&cluster, &command))
        }
        Command::Exec { pid, command } => exec(pid, &command),
    }
}

impl ClusterArgs {
    fn builder(&self) -> Result<Builder> {
        let vault = VaultOptions { tls: self.vault_tls, ..VaultOptions::default() };
        let control_plane = ControlPlaneOptions { audit: self.audit, ..ControlPlaneOptions::default() };
        let mut builder = Testbed::builder().nodes(self.nodes).vault(vault).control_plane(control_plane);
        for image in &self.images {
            let (name, path) = image.split_once('=').with_context(|| format!("--image {image}: not NAME=PATH"))?;
            // Keeps symbolic links: a multi-call binary needs the name by which it is called.
            let path = std::path::absolute(path).with_context(|| format!("--image {image}"))?;
            let inside = format!("/app/{}", path.file_name().unwrap_or_default().display());
            builder = builder.image(name, Image::new(path).at(&inside).env("PATH", PATH));
        }

        for (variable, name, inside) in IMAGES {
            let Some(path) = std::env::var_os(variable) else { continue };
            let path = std::path::absolute(path).with_context(|| variable.to_owned())?;
            builder = builder.image(name, Image::new(path).at(inside).env("PATH", PATH));
        }

        Ok(builder)
    }
}

async fn up(cluster: &ClusterArgs) -> Result<ExitCode> {
    let (bed, _) = start(cluster).await?;
    let pid = testbed::host_pid()?;
    let exports = write_environment(&bed)?;
    let stopped = stop_signal()?;

    println!("{exports}");
    println!("# These variables only work in the private network. To enter it from another terminal, run one of:");
    println!("#   testbed exec --pid {pid} -- bash");
    println!("#   {} bash", testbed::join_command(pid).join(" "));
    println!("# Ctrl-C stops the testbed.");
    stopped.await;
    bed.stop().await;
    Ok(ExitCode::SUCCESS)
}

async fn run_in_new(cluster: &ClusterArgs, command: &[OsString]) -> Result<ExitCode> {
    let (bed, _) = start(cluster).await?;
    write_environment(&bed)?;

    let stopped = stop_signal()?;
    let mut child = tokio::process::Command::new("sh")
        .args(["-c", IN_ENVIRONMENT, "sh"])
        .args(command)
        .kill_on_drop(true)
        .spawn()
        .context("cannot start sh")?;

    let status = tokio::select! {
        status = child.wait() => status?,
        () = stopped => {
            // From a terminal the command gets the signal, too; a second one is harmless.
            if let Some(pid) = child.id().and_then(|pid| rustix::process::Pid::from_raw(pid.cast_signed())) {
                let _ = rustix::process::kill_process(pid, testbed::Signal::TERM);
            }
            child.wait().await?
        }
    };

    // The servers die with the namespaces, which is faster than stopping them in order.
    let code = status.code().or(status.signal().map(|signal| 128 + signal)).unwrap_or(1);
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)))
}

/// Writes what a shell in the testbed needs, for `run` and `exec`: the variables, and a `PATH` with kubectl and vault.
fn write_environment(bed: &Testbed) -> Result<String> {
    let root = Path::new(testbed::ROOT);
    let tools = root.join("bin");
    fs::create_dir_all(&tools)?;
    bed.write_kubectl(&tools)?;

    let mut variables = bed.variables()?;
    variables.push(("KUBECACHEDIR".to_owned(), bed.directory().join("kubectl").display().to_string()));

    let program = std::env::current_exe()?;
    let here = std::env::current_dir()?;
    let program = program.strip_prefix(here).unwrap_or(&program).display();
    variables.push(("TESTBED_EXEC".to_owned(), format!("{program} exec --pid {} --", testbed::host_pid()?)));

    let mut exports: String = variables.iter().map(|(name, value)| format!("export {name}='{value}'\n")).collect();
    let vault = bed.vault()?.program().parent().unwrap_or(Path::new("/")).display();
    exports.push_str(&format!("export PATH='{}:{vault}':\"$PATH\"\n", tools.display()));
    fs::write(root.join("env"), &exports).context("cannot write the variables")?;
    Ok(exports)
}

async fn start(cluster: &ClusterArgs) -> Result<(Testbed, Instant)> {
    let start = Instant::now();
    eprintln!("testbed: starting a control plane and Vault");
    let bed = cluster.builder()?.start().await?;
    eprintln!("testbed: ready after {:.1} s", start.elapsed().as_secs_f64());
    Ok((bed, start))
}

/// Handles the signals from now on, and not only once the future is polled.
fn stop_signal() -> Result<impl Future<Output = ()>> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let mut hangup = signal(SignalKind::hangup())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    })
}

fn exec(pid: Option<u32>, command: &[OsString]) -> Result<ExitCode> {
    let running = testbed::find_running()?;
    let pid = match (pid, running.as_slice()) {
        (Some(pid), _) => pid,
        (None, [pid]) => *pid,
        (None, []) => bail!("no testbed is running: start one with `testbed up` in another terminal"),
        (None, _) => bail!("several testbeds are running: use --pid with one of {running:?}"),
    };

    let join = testbed::join_command(pid);
    let [program, arguments @ ..] = join.as_slice() else { bail!("no command") };
    let error = std::process::Command::new(program)
        .args(arguments)
        .args(["sh", "-c", IN_ENVIRONMENT, "sh"])
        .args(command)
        .exec();
    Err(error).context("cannot start nsenter")
}
