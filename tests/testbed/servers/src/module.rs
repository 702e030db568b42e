//! Builds a server from its Go module. This takes minutes, so it is the last choice.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use super::progress;
use super::table::Version;

/// The Go version in the modules' go.mod.
const GO_AT_LEAST: (u32, u32) = (1, 27);

/// A binary that contains several programs, like busybox.
pub(super) struct Module {
    name: &'static str,
    sources: [(&'static str, &'static str); 3],
    /// The linker sets these to the version. Without them the API server reports v0.0.0, and clients disable features.
    version_variables: &'static [&'static str],
    programs: &'static [&'static str],
    /// The build time on two cores without a cache.
    minutes: u8,
}

/// The files of a directory. A module for another version has `go.VERSION.mod` and `go.VERSION.sum` there.
macro_rules! sources {
    ($directory:literal $(, $version:literal)?) => {
        [
            ("go.mod", include_str!(concat!("../../../../offline/servers/", $directory, "/go", $(".", $version,)? ".mod"))),
            ("go.sum", include_str!(concat!("../../../../offline/servers/", $directory, "/go", $(".", $version,)? ".sum"))),
            ("main.go", include_str!(concat!("../../../../offline/servers/", $directory, "/main.go"))),
        ]
    };
}

const CONTROL_PLANE: Module = Module {
    name: "control-plane",
    sources: sources!("control-plane"),
    version_variables: &["k8s.io/component-base/version.gitVersion", "k8s.io/client-go/pkg/version.gitVersion"],
    programs: &["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"],
    minutes: 7,
};

const MODULES: [Module; 6] = [
    CONTROL_PLANE,
    Module { name: "control-plane-1.36", sources: sources!("control-plane", "1.36"), ..CONTROL_PLANE },
    Module { name: "control-plane-1.35", sources: sources!("control-plane", "1.35"), ..CONTROL_PLANE },
    Module { name: "etcd", sources: sources!("etcd"), version_variables: &[], programs: &["etcd"], minutes: 1 },
    Module {
        name: "helm",
        sources: sources!("helm"),
        version_variables: &["helm.sh/helm/v4/internal/version.version"],
        programs: &["helm"],
        minutes: 3,
    },
    Module { name: "vault", sources: sources!("vault"), version_variables: &[], programs: &["vault"], minutes: 6 },
];

/// Builds a module in `work`, and writes its programs to `output`.
pub(super) fn build(name: &str, version: Version, work: &Path, output: &Path) -> Result<()> {
    let module = MODULES.iter().find(|module| module.name == name).with_context(|| format!("no module {name}"))?;
    check_go()?;
    eprintln!("testbed: building {name} with Go: about {} min on two cores", module.minutes);

    for (file, text) in module.sources {
        fs::write(work.join(file), text).with_context(|| format!("cannot write {file}"))?;
    }

    let (first, others) = module.programs.split_first().context("a module without a program")?;
    let versions: String = module.version_variables.iter().map(|name| format!(" -X {name}=v{version}")).collect();
    let mut go = Command::new("go");
    // Without debug info, and with fewer garbage collections, the compiler needs a fifth less time.
    go.args(["build", "-v", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags", &format!("-s -w{versions}"), "-o"])
        .arg(output.join(first))
        .arg(".")
        .current_dir(work)
        .env("CGO_ENABLED", "0")
        .env("GOGC", "400")
        // Flags such as -mod=vendor are meant for the user's own modules.
        .env("GOFLAGS", "");

    progress::run(&mut go, &format!("building {name}"), |packages| format!("{packages} packages"))?;
    for program in others {
        symlink(first, output.join(program)).with_context(|| format!("cannot link {program}"))?;
    }

    Ok(())
}

fn check_go() -> Result<()> {
    let output = Command::new("go").args(["env", "GOVERSION"]).current_dir("/").output();
    let version = output.map_or_default(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    ensure!(
        parse_go_version(&version).is_some_and(|version| version >= GO_AT_LEAST),
        "Go 1.27 or later is needed to build it (found: {}): install it from https://go.dev/dl/",
        if version.is_empty() { "none" } else { &version }
    );
    Ok(())
}

fn parse_go_version(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.strip_prefix("go")?.split(|c: char| !c.is_ascii_digit());
    Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_versions_are_compared_by_number() {
        assert_eq!(parse_go_version("go1.26.8"), Some((1, 26)));
        assert_eq!(parse_go_version("go1.27rc1"), Some((1, 27)));
        assert!(parse_go_version("go1.9").is_some_and(|version| version < GO_AT_LEAST));
        assert_eq!(parse_go_version("devel"), None);
    }
}
