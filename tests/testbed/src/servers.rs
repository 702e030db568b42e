//! Finds the server programs on PATH or in the cache, or downloads or builds them once per machine.
//!
//! `servers/versions.tsv` lists the versions and their sources. `KV_KUBERNETES` and `KV_VAULT` select a version
//! (`1.31`), or name a directory with the programs of any other version. `KV_OPENBAO` does the same for OpenBao, which
//! then replaces Vault.

mod cache;
mod download;
mod module;
mod package;
mod progress;
mod table;

use std::env::{self, consts::ARCH};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, bail, ensure};
use serde::{Deserialize, Serialize};

use cache::Cache;
use table::{Release, Source, Version, Wanted, releases};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Servers {
    pub etcd: PathBuf,
    pub api_server: PathBuf,
    pub controller_manager: PathBuf,
    pub scheduler: PathBuf,
    pub kubectl: PathBuf,
    pub vault: PathBuf,
    /// 36 for Kubernetes 1.36.
    pub kubernetes_minor: u32,
}

struct Server {
    name: &'static str,
    variable: &'static str,
    /// Each program with the arguments that print its version.
    programs: &'static [(&'static str, &'static [&'static str])],
    /// Optional programs, which a kind node needs.
    extras: &'static [&'static str],
}

const KUBERNETES: Server = Server {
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
const ETCD: Server = Server { name: "etcd", variable: "KV_ETCD", programs: &[("etcd", &["--version"])], extras: &[] };
const VAULT: Server = Server { name: "vault", variable: "KV_VAULT", programs: &[("vault", &["version"])], extras: &[] };
const OPENBAO: Server =
    Server { name: "openbao", variable: "KV_OPENBAO", programs: &[("bao", &["version"])], extras: &[] };
const HELM: Server =
    Server { name: "helm", variable: "KV_HELM", programs: &[("helm", &["version", "--short"])], extras: &[] };

/// Finds all programs and gets missing ones. Prints its progress to stderr.
pub fn locate() -> Result<Servers> {
    let cache = Cache::open()?;
    let kubernetes = KUBERNETES.locate(&cache)?;
    let (vault, program) = match env::var_os(OPENBAO.variable) {
        Some(version) if !version.is_empty() => (OPENBAO, "bao"),
        _ => (VAULT, "vault"),
    };
    let api_server = kubernetes.join("kube-apiserver");
    let version = version_of(&api_server, &["--version"]);
    let [_, kubernetes_minor] = version.with_context(|| format!("{} does not start", api_server.display()))?.minor();
    Ok(Servers {
        kubernetes_minor,
        etcd: ETCD.locate(&cache)?.join("etcd"),
        api_server,
        controller_manager: kubernetes.join("kube-controller-manager"),
        scheduler: kubernetes.join("kube-scheduler"),
        kubectl: kubernetes.join("kubectl"),
        vault: vault.locate(&cache)?.join(program),
    })
}

/// Finds Helm, or gets it. Only the tests of the chart need it.
pub fn helm() -> Result<PathBuf> {
    Ok(HELM.locate(&Cache::open()?)?.join("helm"))
}

impl Server {
    /// The directory with the programs.
    fn locate(&self, cache: &Cache) -> Result<PathBuf> {
        let version = env::var(self.variable).unwrap_or_default();
        let wanted = match version.as_str() {
            "" | "default" => Wanted::Default,
            directory if directory.contains('/') => return self.in_directory(Path::new(directory)),
            version => Wanted::Version(version),
        };
        let releases = releases(self.name, wanted).with_context(|| self.variable.to_owned())?;
        if let Some(folder) = self.on_path(&releases) {
            return Ok(folder);
        }
        let cached = releases.iter().filter_map(|release| Some((release.version, cache.find(&release.folder())?)));
        if let Some((_, folder)) = cached.max() {
            return Ok(folder);
        }
        self.get_first(&releases, cache)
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
        let folder = env::split_paths(&env::var_os("PATH")?).find(|folder| folder.join(first).is_file())?;
        let fits = |(program, arguments): &(&str, &[&str])| {
            let version = version_of(&folder.join(program), arguments);
            version.is_some_and(|version| releases.iter().any(|release| release.version.minor() == version.minor()))
        };
        self.programs.iter().all(fits).then(|| folder.clone())
    }

    /// Tries the sources in order.
    fn get_first(&self, releases: &[Release], cache: &Cache) -> Result<PathBuf> {
        cache.check_space()?;
        for release in releases {
            match self.get(release, cache) {
                Ok(Some(folder)) => return Ok(folder),
                Ok(None) => {}
                Err(error) => eprintln!("testbed: {error:#}"),
            }
        }
        bail!(
            "no {} for the testbed: every source failed, for the reasons above. Put its programs on PATH, or remove the cause",
            self.name
        )
    }

    /// Returns none if this machine cannot use the source.
    fn get(&self, release: &Release, cache: &Cache) -> Result<Option<PathBuf>> {
        if !release.source.is_for(ARCH) || matches!(release.source, Source::Package(_)) && package::tool().is_none() {
            return Ok(None);
        }
        let name = release.folder();
        let _lock = cache.lock(&name)?;
        // Another process may have added it while this one waited for the lock.
        if let Some(folder) = cache.find(&name) {
            return Ok(Some(folder));
        }
        let work = cache.work_folder(&name)?;
        let (work, output) = (work.path(), work.path().join("output"));
        fs::create_dir(&output).context("cannot create a directory")?;
        let programs = || self.programs.iter().map(|(program, _)| *program).chain(self.extras.iter().copied());
        eprintln!("testbed: getting {} {} {}, once on this machine", self.name, release.version, release.source);
        match &release.source {
            Source::Package(packages) => package::install(packages, programs(), work, &output)?,
            Source::Download { url, checksum } => download::fetch(url, checksum, programs(), work, &output)?,
            Source::Module(name) => module::build(name, release.version, work, &output)?,
        }
        self.check(release, &output)?;
        cache.keep(&output, &name).map(Some)
    }

    /// Checks that all programs start and have the right version.
    fn check(&self, release: &Release, folder: &Path) -> Result<()> {
        for (program, arguments) in self.programs {
            let version = version_of(&folder.join(program), arguments);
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
