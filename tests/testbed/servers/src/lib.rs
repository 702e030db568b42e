//! Finds the server programs on PATH or in the cache, or downloads or builds them once per machine.
//!
//! `versions.tsv` lists the versions and their sources. `KV_KUBERNETES` and `KV_VAULT` select a version (`1.31`), or
//! name a directory with the programs of any other version. `KV_OPENBAO` does the same for OpenBao, which then replaces
//! Vault. The value `prebuilt` selects the newest version from 1.34 that the machine has or can download. `download` selects
//! what a bare machine would get for `prebuilt`: it ignores PATH, and what an earlier run has built.

mod cache;
mod download;
mod failures;
mod module;
mod package;
mod progress;
mod table;

use std::cmp::Reverse;
use std::env::{self, consts::ARCH};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};

use cache::Cache;
pub use cache::cache_directory;
use failures::Failures;
use table::{Release, Source, Version, Wanted, releases};

pub struct Server {
    name: &'static str,
    variable: &'static str,
    /// Each program with the arguments that print its version.
    programs: &'static [(&'static str, &'static [&'static str])],
    /// Optional programs, which a kind node needs.
    extras: &'static [&'static str],
}

pub const KUBERNETES: Server = Server {
    name: "kubernetes",
    variable: "KV_KUBERNETES",
    programs: &[
        ("kube-apiserver", &["--version"]),
        ("kube-controller-manager", &["--version"]),
        ("kube-scheduler", &["--version"]),
        ("kubectl", &["version", "--client"]),
    ],
    extras: &["kubeadm", "kubelet", "kube-proxy"],
};
pub const ETCD: Server =
    Server { name: "etcd", variable: "KV_ETCD", programs: &[("etcd", &["--version"])], extras: &[] };
const VAULT: Server = Server { name: "vault", variable: "KV_VAULT", programs: &[("vault", &["version"])], extras: &[] };
/// The version from which a test upgrades Vault.
pub const PREVIOUS_VAULT: Server = Server { variable: "KV_PREVIOUS_VAULT", ..VAULT };
const OPENBAO: Server =
    Server { name: "openbao", variable: "KV_OPENBAO", programs: &[("bao", &["version"])], extras: &[] };
pub const HELM: Server =
    Server { name: "helm", variable: "KV_HELM", programs: &[("helm", &["version", "--short"])], extras: &[] };

/// The program of Vault, or of OpenBao if `KV_OPENBAO` is set.
pub fn vault() -> Result<PathBuf> {
    match env::var_os(OPENBAO.variable) {
        Some(version) if !version.is_empty() => Ok(OPENBAO.directory()?.join("bao")),
        _ => Ok(VAULT.directory()?.join("vault")),
    }
}

/// 36 for the API server of Kubernetes 1.36.
pub fn minor_version(api_server: &Path) -> Result<u32> {
    let version = version_of(api_server, &["--version"]);
    let [_, minor] = version.with_context(|| format!("{} does not start", api_server.display()))?.minor();
    Ok(minor)
}

impl Server {
    /// The directory with the programs. Gets them if they are missing, and prints its progress to stderr.
    pub fn directory(&self) -> Result<PathBuf> {
        let cache = Cache::open()?;
        let version = env::var(self.variable).unwrap_or_default();
        let wanted = match version.as_str() {
            "" | "default" => Wanted::Default,
            "prebuilt" => return self.newest_prebuilt(&cache, true),
            "download" => return self.newest_prebuilt(&cache, false),
            directory if directory.contains('/') => return self.in_directory(Path::new(directory)),
            version => Wanted::Version(version),
        };

        let releases = releases(self.name, wanted).with_context(|| self.variable.to_owned())?;
        if let Some(directory) = self.installed(&releases, &cache) {
            return Ok(directory);
        }

        let mut failures = Failures::default();
        self.get_first(&releases, &cache, &mut failures)?.with_context(|| {
            format!("no {} for the testbed:\n{failures}Put its programs on PATH, or remove the cause", self.name)
        })
    }

    /// Builds nothing. `takes_installed`: PATH and the builds of earlier runs count too.
    fn newest_prebuilt(&self, cache: &Cache, takes_installed: bool) -> Result<PathBuf> {
        let mut releases = releases(self.name, Wanted::ForDemo)?;
        releases.sort_by_key(|release| Reverse(release.version));

        let mut failures = Failures::default();
        for sources in releases.chunk_by(|one, other| one.version == other.version) {
            if takes_installed && let Some(directory) = self.installed(sources, cache) {
                return Ok(directory);
            }

            let downloads = sources.iter().filter(|release| !matches!(release.source, Source::Module(_)));
            if let Some(directory) = self.get_first(downloads, cache, &mut failures)? {
                return Ok(directory);
            }
        }

        bail!(
            "no prebuilt {}:\n{failures}Remove the cause, install micromamba, or set {}=default to build it with Go",
            self.name,
            self.variable
        )
    }

    /// The directory of a release on PATH, or else of the newest one in the cache.
    fn installed(&self, releases: &[Release], cache: &Cache) -> Option<PathBuf> {
        self.on_path(releases).or_else(|| {
            let cached =
                releases.iter().filter_map(|release| Some((release.version, cache.find(&release.directory())?)));
            cached.max().map(|(_, directory)| directory)
        })
    }

    /// A directory that the user has filled, for a version that the table lacks.
    fn in_directory(&self, directory: &Path) -> Result<PathBuf> {
        ensure!(directory.is_absolute(), "{}={} is not an absolute path", self.variable, directory.display());
        for (program, arguments) in self.programs {
            ensure!(
                version_of(&directory.join(program), arguments).is_some(),
                "{}: {} has no {program} that starts. Put it there, or name a version",
                self.variable,
                directory.display()
            );
        }

        Ok(directory.to_owned())
    }

    /// The directory in PATH with all programs in a matching version.
    fn on_path(&self, releases: &[Release]) -> Option<PathBuf> {
        let (first, _) = self.programs.first()?;
        let directory = env::split_paths(&env::var_os("PATH")?).find(|directory| directory.join(first).is_file())?;
        let fits = |(program, arguments): &(&str, &[&str])| {
            let version = version_of(&directory.join(program), arguments);
            version.is_some_and(|version| releases.iter().any(|release| release.version.minor() == version.minor()))
        };
        self.programs.iter().all(fits).then(|| directory.clone())
    }

    /// Tries the sources in order.
    fn get_first<'a>(
        &self,
        releases: impl IntoIterator<Item = &'a Release>,
        cache: &Cache,
        failures: &mut Failures,
    ) -> Result<Option<PathBuf>> {
        cache.check_space()?;
        for release in releases {
            match self.get(release, cache, failures) {
                Ok(Some(directory)) => return Ok(Some(directory)),
                Ok(None) => {}
                Err(error) => failures.add(release, error),
            }
        }

        Ok(None)
    }

    /// Returns none if this machine cannot use the source.
    fn get(&self, release: &Release, cache: &Cache, failures: &Failures) -> Result<Option<PathBuf>> {
        if !release.source.is_for(ARCH) || matches!(release.source, Source::Package(_)) && package::tool().is_none() {
            return Ok(None);
        }

        let name = release.directory();
        let _lock = cache.lock(&name)?;

        // Another process may have added it while this one waited for the lock.
        if let Some(directory) = cache.find(&name) {
            return Ok(Some(directory));
        }

        let work = cache.work_directory(&name)?;
        let work = work.path();
        let output = work.join("output");
        fs::create_dir(&output).context("cannot create a directory")?;

        let programs = || self.programs.iter().map(|(program, _)| *program).chain(self.extras.iter().copied());
        let what = format!("{} {} {}{}", self.name, release.version, release.source, failures.reason_for_fallback());
        match &release.source {
            Source::Package(packages) => package::install(packages, programs(), work, &output)?,
            Source::Download { url, checksum } => download::fetch(url, checksum, programs(), work, &output)?,
            Source::Module(name) => {
                // A build takes many minutes, so its reason comes first.
                eprintln!("testbed: getting {what}");
                module::build(name, release.version, work, &output)?;
            }
        }

        self.check(release, &output)?;
        if !matches!(release.source, Source::Module(_)) {
            eprintln!("testbed: got {what}");
        }

        cache.keep(&output, &name).map(Some)
    }

    /// Checks that all programs start and have the right version.
    fn check(&self, release: &Release, directory: &Path) -> Result<()> {
        for (program, arguments) in self.programs {
            let version = version_of(&directory.join(program), arguments);
            ensure!(
                version == Some(release.version),
                "{program} of {} {} does not start on this machine, or is another version",
                self.name,
                release.version
            );
        }

        Ok(())
    }
}

fn version_of(program: &Path, arguments: &[&str]) -> Option<Version> {
    let output = Command::new(program).args(arguments).output().ok()?;
    Version::find(&String::from_utf8_lossy(&output.stdout))
}
