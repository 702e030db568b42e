//! The table of server versions (`versions.tsv`).

use std::cmp::Reverse;
use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail};

const TABLE: &str = include_str!("../versions.tsv");

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version([u32; 3]);

impl Version {
    /// Finds the first version in a text such as `Vault v2.0.1 (abc), built 2026-01-01`.
    pub(super) fn find(text: &str) -> Option<Self> {
        text.split(|c: char| !c.is_ascii_digit() && c != '.').find_map(Self::parse)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.').map(|part| part.parse().ok());
        let version = [parts.next()??, parts.next()??, parts.next()??];
        parts.next().is_none().then_some(Self(version))
    }

    /// Whether `wanted` is this version or a prefix of it: `1.31` matches 1.31.4.
    pub(super) fn fits(self, wanted: &str) -> bool {
        format!("{self}.").starts_with(&format!("{}.", wanted.trim_start_matches('v')))
    }

    pub(super) fn minor(self) -> [u32; 2] {
        [self.0[0], self.0[1]]
    }
}

impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

/// The source of a server, the fastest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// Packages from conda-forge with their versions.
    Package(Vec<&'static str>),
    /// A release archive of the project.
    Download { url: &'static str, checksum: &'static str },
    /// A Go module in this repository.
    Module(&'static str),
}

impl Source {
    /// Packages and archives in the table are only for x86_64.
    pub(super) fn is_for(&self, architecture: &str) -> bool {
        matches!(self, Self::Module(_)) || architecture == "x86_64"
    }
}

impl std::fmt::Display for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Package(_) => "from conda-forge",
            Self::Download { .. } => "from its project's releases",
            Self::Module(_) => "from its source",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Usage {
    Default,
    Demo,
    Tested,
}

/// The versions that a caller accepts.
#[derive(Clone, Copy)]
pub(super) enum Wanted<'a> {
    Default,
    /// The default, or an older version on which the demo runs.
    ForDemo,
    Version(&'a str),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Release {
    pub(super) server: &'static str,
    pub(super) version: Version,
    pub(super) source: Source,
    usage: Usage,
}

impl Release {
    /// The name of the release's directory in the cache.
    pub(super) fn directory(&self) -> String {
        let source = match self.source {
            Source::Package(_) => "package",
            Source::Download { .. } => "download",
            Source::Module(_) => "module",
        };
        format!("{}-{}-{source}", self.server, self.version)
    }
}

/// The matching releases in the order to try: builds last, otherwise the newest version and its fastest source first.
pub(super) fn releases(server: &str, wanted: Wanted<'_>) -> Result<Vec<Release>> {
    let all: Vec<Release> = rows(TABLE)?.into_iter().filter(|release| release.server == server).collect();
    let fits = |release: &&Release| match wanted {
        Wanted::Default => release.usage == Usage::Default,
        Wanted::ForDemo => release.usage != Usage::Tested,
        Wanted::Version(version) => release.version.fits(version),
    };

    let mut releases: Vec<Release> = all.iter().filter(fits).cloned().collect();
    if let (Wanted::Version(wanted), []) = (wanted, &releases[..]) {
        let versions: BTreeSet<Version> = all.iter().map(|release| release.version).collect();
        let versions: Vec<String> = versions.iter().map(Version::to_string).collect();
        bail!("there is no {server} {wanted}: the versions are {}", versions.join(", "));
    }

    releases.sort_by_key(|Release { version, source, .. }| {
        (matches!(source, Source::Module(_)), Reverse(*version), !matches!(source, Source::Package(_)))
    });
    Ok(releases)
}

fn rows(table: &'static str) -> Result<Vec<Release>> {
    let lines = table.lines().filter(|line| !line.starts_with('#'));
    lines.map(|line| row(line).with_context(|| format!("versions.tsv: {line}"))).collect()
}

fn row(line: &'static str) -> Result<Release> {
    let columns: Vec<&str> = line.split('\t').collect();
    let [server, version, usage, from, what, ref rest @ ..] = columns[..] else { bail!("too few columns") };
    let source = match (from, rest) {
        ("package", []) => Source::Package(what.split(',').collect()),
        ("download", &[checksum]) => Source::Download { url: what, checksum },
        ("module", []) => Source::Module(what),
        _ => bail!("{from} is not a known source, or has the wrong number of columns"),
    };

    let usage = match usage {
        "default" => Usage::Default,
        "demo" => Usage::Demo,
        "tested" => Usage::Tested,
        _ => bail!("{usage} is not default, demo or tested"),
    };

    let version = Version::parse(version).context("no version")?;
    Ok(Release { server, version, source, usage })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_found_in_program_output() {
        let find = |text| Version::find(text).map(|version| version.to_string());
        assert_eq!(find("Kubernetes v1.36.3\n").as_deref(), Some("1.36.3"));
        assert_eq!(find("Vault v2.0.1 ('abc'), built 2026-01-01").as_deref(), Some("2.0.1"));
        assert_eq!(find("etcd Version: 3.6.8\nGit SHA: 1.2").as_deref(), Some("3.6.8"));
        assert_eq!(find("Kubernetes v1.38.0-rc.0").as_deref(), Some("1.38.0"));
        assert_eq!(find("no version"), None);
    }

    #[test]
    fn patch_version_is_optional() {
        let version = Version([1, 31, 4]);
        assert!(version.fits("1.31") && version.fits("v1.31.4") && version.fits("1"));
        assert!(!version.fits("1.3") && !version.fits("1.31.40"));
    }

    #[test]
    fn every_server_has_a_default_and_known_columns() {
        for server in ["kubernetes", "etcd", "vault", "openbao", "helm"] {
            assert!(!releases(server, Wanted::Default).unwrap().is_empty());
        }

        for release in rows(TABLE).unwrap() {
            if let Source::Download { url, checksum } = release.source {
                let (name, digits) = checksum.split_once(':').unwrap();
                let length = if name == "sha512" { 128 } else { 64 };
                assert!(digits.len() == length && digits.bytes().all(|b| b.is_ascii_hexdigit()), "{url}");
                assert!(url.starts_with("https://") && url.contains(&release.version.to_string()), "{url}");
            }
        }
    }

    #[test]
    fn other_architectures_build_every_default() {
        for server in ["kubernetes", "etcd", "vault"] {
            assert!(
                releases(server, Wanted::Default).unwrap().iter().any(|release| release.source.is_for("aarch64")),
                "{server}"
            );
        }
    }

    #[test]
    fn the_fastest_source_comes_first() {
        let order = |wanted| releases("kubernetes", wanted).unwrap().iter().map(Release::directory).collect::<Vec<_>>();
        assert_eq!(order(Wanted::Default), ["kubernetes-1.37.3-download", "kubernetes-1.37.3-module"]);
        assert_eq!(order(Wanted::Version("1.31")), ["kubernetes-1.31.4-package", "kubernetes-1.31.4-download"]);
    }

    #[test]
    fn unknown_version_error_lists_all_versions() {
        let error = releases("vault", Wanted::Version("1.2")).unwrap_err().to_string();
        assert!(error.starts_with("there is no vault 1.2: the versions are 1.13.1, "), "{error}");
    }
}
