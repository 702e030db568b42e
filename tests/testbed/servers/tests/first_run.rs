//! `get-servers` on a machine without servers: it names why each source fails, tries the next one, and leaves nothing
//! half-written in the cache.
#![cfg(target_arch = "x86_64")]

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

/// What `checksum` and `unpack` need, and a shell for the stand-ins.
const REAL: [&str; 5] = ["sh", "tar", "gzip", "sha256sum", "sha512sum"];

/// A `PATH` with stand-ins for the commands that get servers, and an empty cache.
struct Machine(TempDir);

impl Machine {
    fn new(stand_ins: &[(&str, &str)]) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let bin = directory.path().join("bin");
        fs::create_dir(&bin)?;

        let path = std::env::var_os("PATH").context("no PATH")?;
        for command in REAL {
            let found =
                std::env::split_paths(&path).map(|directory| directory.join(command)).find(|file| file.is_file());
            symlink(found.context(command)?, bin.join(command))?;
        }

        for (command, script) in stand_ins {
            let path = bin.join(command);
            fs::write(&path, format!("#!/bin/sh\n{script}\n"))?;
            fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        }

        Ok(Self(directory))
    }

    fn cache(&self) -> PathBuf {
        self.0.path().join("cache")
    }

    /// Returns what a failed `get-servers` prints.
    fn errors(&self, cache: &Path, command: &mut Command) -> Result<String> {
        command.env("PATH", self.0.path().join("bin")).env("KV_CACHE", cache);
        let output = command.output()?;
        ensure!(output.status.code() == Some(1), "{output:?}");
        Ok(String::from_utf8(output.stderr)?)
    }
}

fn get_servers() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_get-servers"));
    command.env_clear();
    command
}

#[test]
fn each_failed_source_is_named_with_its_cause() {
    // An old micromamba, a proxy that is away, and no Go.
    let machine = Machine::new(&[
        ("micromamba", "echo 'The following argument was not expected: --override-channels' >&2; exit 109"),
        ("curl", "echo 'curl: (5) Could not resolve proxy: proxy.example' >&2; exit 5"),
    ])
    .unwrap();
    let package = "micromamba failed: The following argument was not expected: --override-channels";

    let (download, proxy) = ("cannot download https://dl.k8s.io/", "Could not resolve proxy: proxy.example");
    let go = "(found: none): install it from https://go.dev/dl/";
    let remedy = "Put its programs on PATH, or remove the cause";
    for (version, expected) in [("", [download, proxy, go, remedy]), ("1.34", [package, download, proxy, remedy])] {
        let errors = machine.errors(&machine.cache(), get_servers().env("KV_KUBERNETES", version)).unwrap();
        let mut rest = errors.as_str();
        for text in expected {
            let at = rest.find(text).unwrap_or_else(|| panic!("{text:?} is missing or too early: {errors}"));
            rest = &rest[at..];
        }
    }

    let left = fs::read_dir(machine.cache().join("servers")).unwrap().map(|entry| entry.unwrap().file_name());
    assert!(left.into_iter().all(|name| name.to_string_lossy().ends_with(".lock")));
}

#[test]
fn a_page_in_place_of_the_release_is_refused() {
    // The login page of a network, with status 200.
    let machine =
        Machine::new(&[("curl", "while [ \"$1\" != --output ]; do shift; done; echo '<html>' > \"$2\"")]).unwrap();
    let errors = machine.errors(&machine.cache(), &mut get_servers()).unwrap();
    assert!(errors.contains("is not the expected release: its sha512 checksum is "), "{errors}");
}

#[test]
fn a_named_directory_must_have_all_programs() {
    let machine = Machine::new(&[("kube-apiserver", "echo Kubernetes v1.99.0-rc.0")]).unwrap();
    for (directory, expected) in [
        (machine.0.path().join("bin"), "bin has no kube-controller-manager that starts"),
        ("./bin".into(), "KV_KUBERNETES=./bin is not an absolute path"),
    ] {
        let errors = machine.errors(&machine.cache(), get_servers().env("KV_KUBERNETES", directory)).unwrap();
        assert!(errors.contains(expected), "{errors}");
    }
}

#[test]
fn a_directory_of_another_user_is_named() {
    let errors = Machine::new(&[]).unwrap().errors(Path::new("/proc/cache"), &mut get_servers()).unwrap();
    assert!(errors.contains("cannot create /proc/cache/servers: set KV_CACHE to a writable directory"), "{errors}");
}

#[test]
fn a_full_disk_is_named_before_anything_is_downloaded() {
    let machine = Machine::new(&[("curl", "echo used >&2; exit 1")]).unwrap();
    fs::create_dir(machine.cache()).unwrap();

    let mut command = Command::new("/usr/bin/unshare");
    let script = r#"/bin/mount -t tmpfs -o size=1m tmpfs "$KV_CACHE" && exec "$0""#;
    command.env_clear();
    command.args(["--user", "--map-root-user", "--mount", "/bin/sh", "-c", script, env!("CARGO_BIN_EXE_get-servers")]);

    let errors = machine.errors(&machine.cache(), &mut command).unwrap();
    assert!(errors.contains("MiB are free in ") && errors.contains("free space, or set KV_CACHE"), "{errors}");
    assert!(!errors.contains("used"), "{errors}");
}

/// As `make demo` runs it.
fn prebuilt(machine: &Machine) -> Command {
    let mut command = get_servers();
    command.env("PATH", machine.0.path().join("bin")).env("KV_CACHE", machine.cache());
    command.env("KV_KUBERNETES", "prebuilt").env("KV_ETCD", "prebuilt");
    command
}

/// Installs programs that print the version of the last package.
const MICROMAMBA: &str = r#"while [ "$1" != --prefix ]; do shift; done
prefix=$2; for package; do :; done
/bin/mkdir -p "$prefix/bin"
for name in kube-apiserver kube-controller-manager kube-scheduler kubectl etcd helm vault; do
    printf '#!/bin/sh\necho %s\n' "${package#*=}" >"$prefix/bin/$name"
    /bin/chmod +x "$prefix/bin/$name"
done"#;
const NO_NETWORK: (&str, &str) = ("curl", "echo 'curl: (6) Could not resolve host' >&2; exit 6");
const GO: (&str, &str) = ("go", "echo go1.27.0");

#[test]
fn prebuilt_is_the_newest_that_needs_no_compiler() {
    let machine = Machine::new(&[("micromamba", MICROMAMBA), NO_NETWORK, GO]).unwrap();
    let output = prebuilt(&machine).output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && !errors.contains("from its source"), "{errors}");
    assert_eq!(errors.lines().count(), 4, "each server has one line: {errors}");
    assert!(errors.contains("got kubernetes 1.34.3 from conda-forge, instead of 1.37.3"), "{errors}");
    let directories = String::from_utf8(output.stdout).unwrap();
    let names: Vec<&str> = directories.lines().filter_map(|line| line.rsplit('/').next()).collect();
    assert_eq!(names, ["kubernetes-1.34.3-package", "etcd-3.4.16-package", "helm-4.2.0-package"]);

    // As after `make ci`.
    let built = machine.cache().join("servers/kubernetes-1.37.3-module");
    fs::create_dir(&built).unwrap();
    let directories = String::from_utf8(prebuilt(&machine).output().unwrap().stdout).unwrap();
    assert_eq!(directories.lines().next(), built.to_str());
    let as_if_bare = prebuilt(&machine).env("KV_KUBERNETES", "download").output().unwrap();
    assert!(String::from_utf8(as_if_bare.stdout).unwrap().contains("kubernetes-1.34.3-package"));
}

#[test]
fn prebuilt_names_the_remedy_if_nothing_downloads() {
    let machine = Machine::new(&[NO_NETWORK, GO]).unwrap();
    let errors = machine.errors(&machine.cache(), &mut prebuilt(&machine)).unwrap();
    assert!(errors.contains("install micromamba, or set KV_KUBERNETES=default"), "{errors}");
    assert!(!errors.contains("from its source") && !errors.contains("1.32"), "{errors}");
}
