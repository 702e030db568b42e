//! Turns a process into a container: sets up its root file system and executes its program.
//!
//! The process runs as `<this program> __testbed-container <launch file>` in its own mount and UTS namespaces. The
//! root is a tmpfs with the image's program and the pod's volumes. The machine's /usr and libraries are mounted
//! read-only, so a container cannot write to the machine's files.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result};
use rustix::mount::{
    MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind_recursive, mount_change, mount_remount, unmount,
};
use rustix::process::{chdir, pivot_root, setsid};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde::{Deserialize, Serialize};

/// The exit code if a container cannot start, as in containerd.
pub(crate) const EXIT_START: i32 = 128;
/// Directories that dynamically linked programs need.
pub(super) const SYSTEM: &[&str] = &["usr", "bin", "sbin", "lib", "lib32", "lib64", "nix"];
/// Files in /etc with libraries, users and public roots.
const ETC: &[&str] = &[
    "alternatives",
    "ca-certificates",
    "group",
    "ld.so.cache",
    "ld.so.conf",
    "ld.so.conf.d",
    "localtime",
    "nsswitch.conf",
    "passwd",
    "pki",
    "protocols",
    "services",
    "ssl",
    "static",
];
const DEVICES: &[&str] = &["full", "null", "random", "tty", "urandom", "zero"];

/// A file or directory that is mounted into a container.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Bind {
    pub(crate) source: PathBuf,
    pub(crate) target: String,
    pub(crate) read_only: bool,
}

/// All settings for the start of a container.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) hostname: String,
    /// The name of the network namespace; none with `hostNetwork`.
    pub(crate) network: Option<String>,
    /// An empty directory, the mount point of the root.
    pub(crate) root: PathBuf,
    pub(crate) binds: Vec<Bind>,
    pub(crate) read_only_root: bool,
    pub(crate) directory: String,
    pub(crate) program: String,
    pub(crate) arguments: Vec<String>,
    pub(crate) environment: Vec<(String, String)>,
    /// Receives the error if the start fails.
    pub(crate) error_file: PathBuf,
}

/// Executes the container's program, or writes the error and exits.
pub(crate) fn become_container() -> ! {
    let result = std::env::args_os().nth(2).context("no launch file").and_then(|path| read_launch(Path::new(&path)));
    let error = match result {
        Ok(launch) => {
            // Opened now, because the path is unreachable after the root has changed.
            let report = File::create(&launch.error_file);
            let Err(error) = start(&launch);
            if let Ok(mut report) = report {
                // If this fails, only the exit code reports the error.
                let _ = io::Write::write_all(&mut report, format!("{error:#}").as_bytes());
            }

            error
        }
        Err(error) => error,
    };

    eprintln!("testbed: the container cannot be started: {error:#}");
    std::process::exit(EXIT_START);
}

fn read_launch(path: &Path) -> Result<Launch> {
    let text = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    serde_json::from_slice(&text).with_context(|| format!("cannot decode {}", path.display()))
}

fn start(launch: &Launch) -> Result<!> {
    setsid().context("cannot start a session")?;
    if let Some(name) = &launch.network {
        let path = Path::new("/run/netns").join(name);
        let namespace = File::open(&path).with_context(|| format!("cannot open {}", path.display()))?;
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
            .context("cannot enter the pod's network")?;
    }

    rustix::system::sethostname(launch.hostname.as_bytes()).context("cannot set the host name")?;
    build_root(launch)?;
    enter_root(&launch.root, launch.read_only_root)?;
    chdir(&launch.directory).with_context(|| format!("cannot enter {}", launch.directory))?;

    let error = Command::new(&launch.program)
        .args(&launch.arguments)
        .env_clear()
        .envs(launch.environment.iter().map(|(name, value)| (name, value)))
        // Closes the pipe, which tells the agent that the program runs.
        .stdin(Stdio::null())
        .exec();
    Err(error).with_context(|| format!("cannot execute {}", launch.program))
}

fn build_root(launch: &Launch) -> Result<()> {
    let root = &launch.root;
    mount("tmpfs", root, "tmpfs", MountFlags::NOSUID, Some(c"mode=0755")).context("cannot mount the root")?;

    for name in SYSTEM {
        let source = Path::new("/").join(name);
        match fs::read_link(&source) {
            // On most machines /bin is a link to usr/bin.
            Ok(target) => symlink(target, root.join(name))?,
            Err(_) if source.is_dir() => bind(&source, root, &format!("/{name}"), true)?,
            Err(_) => {}
        }
    }

    fs::create_dir(root.join("etc"))?;
    for name in ETC {
        let source = Path::new("/etc").join(name);
        if source.exists() {
            bind(&source, root, &format!("/etc/{name}"), true)?;
        }
    }

    fs::write(root.join("etc/hostname"), format!("{}\n", launch.hostname))?;
    // An empty file, because without one the resolver would query a name server.
    fs::write(root.join("etc/resolv.conf"), "")?;
    // As in our images. Otherwise glibc returns only the first address of a service from the hosts file.
    fs::write(root.join("etc/host.conf"), "multi on\n")?;

    for name in ["tmp", "run", "var", "root"] {
        fs::create_dir(root.join(name))?;
    }

    // A relative link, because an absolute one would point outside of the root during the setup.
    symlink("../run", root.join("var/run"))?;
    build_devices(root)?;
    bind(Path::new("/proc"), root, "/proc", false)?;
    bind(Path::new("/sys"), root, "/sys", false)?;

    for item in &launch.binds {
        bind(&item.source, root, &item.target, item.read_only)?;
    }

    Ok(())
}

fn build_devices(root: &Path) -> Result<()> {
    fs::create_dir_all(root.join("dev/shm"))?;
    for name in DEVICES {
        let source = Path::new("/dev").join(name);
        if source.exists() {
            bind(&source, root, &format!("/dev/{name}"), false)?;
        }
    }

    for (name, target) in [("fd", "fd"), ("stdin", "fd/0"), ("stdout", "fd/1"), ("stderr", "fd/2")] {
        symlink(format!("/proc/self/{target}"), root.join("dev").join(name))?;
    }

    Ok(())
}

/// Mounts a file or directory, and creates the mount point.
fn bind(source: &Path, root: &Path, target: &str, read_only: bool) -> Result<()> {
    let place = root.join(target.trim_start_matches('/'));
    if source.is_dir() {
        fs::create_dir_all(&place).with_context(|| format!("cannot create {target}"))?;
    } else {
        if let Some(parent) = place.parent() {
            fs::create_dir_all(parent).with_context(|| format!("cannot create the directory of {target}"))?;
        }
        File::options().create(true).append(true).open(&place).with_context(|| format!("cannot create {target}"))?;
    }

    mount_bind_recursive(source, &place).with_context(|| format!("cannot mount {} at {target}", source.display()))?;
    if read_only {
        make_read_only(&place).with_context(|| format!("cannot make {target} read-only"))?;
    }

    Ok(())
}

/// A user namespace cannot remove flags of an inherited mount, so they are kept.
fn make_read_only(place: &Path) -> Result<()> {
    let kept = rustix::fs::statvfs(place)?.f_flag;
    let mut flags = MountFlags::BIND | MountFlags::RDONLY;
    for (flag, mount_flag) in [
        (rustix::fs::StatVfsMountFlags::NOSUID, MountFlags::NOSUID),
        (rustix::fs::StatVfsMountFlags::NODEV, MountFlags::NODEV),
        (rustix::fs::StatVfsMountFlags::NOEXEC, MountFlags::NOEXEC),
        (rustix::fs::StatVfsMountFlags::NOATIME, MountFlags::NOATIME),
        (rustix::fs::StatVfsMountFlags::NODIRATIME, MountFlags::NODIRATIME),
        (rustix::fs::StatVfsMountFlags::RELATIME, MountFlags::RELATIME),
    ] {
        if kept.contains(flag) {
            flags |= mount_flag;
        }
    }

    mount_remount(place, flags, c"").map_err(Into::into)
}

fn enter_root(root: &Path, read_only: bool) -> Result<()> {
    chdir(root).context("cannot enter the root")?;
    pivot_root(".", ".").context("cannot change the root")?;

    // The old root is now mounted over the new one.
    mount_change(".", MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC)
        .context("cannot change the mount propagation of the old root")?;
    unmount(".", UnmountFlags::DETACH).context("cannot leave the old root")?;
    chdir("/").context("cannot enter the new root")?;

    if read_only {
        make_read_only(Path::new("/")).context("cannot make the root read-only")?;
    }

    Ok(())
}
