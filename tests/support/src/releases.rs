//! The releases of `tests/fixtures/released/releases.tsv`, and the directory in which `scripts/released` builds them.

use std::path::PathBuf;

const TABLE: &str = include_str!("../../fixtures/released/releases.tsv");

const CONTROLLER: &str = "kubernetes-vault";

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Release {
    pub version: &'static str,
    pub commit: &'static str,
}

/// Returns all releases, the oldest first.
#[must_use]
pub fn all() -> Vec<Release> {
    let mut releases = Vec::new();

    for row in TABLE.lines().filter(|line| !line.starts_with('#')) {
        let columns: Vec<&str> = row.split('\t').collect();
        releases.push(Release { version: columns[0], commit: columns[1] });
    }
    releases
}

/// Returns this release and all later ones.
#[must_use]
pub fn since(version: &str) -> Vec<Release> {
    let mut releases = all();
    let first = releases.iter().position(|release| release.version == version);

    releases.split_off(first.expect("tests name only versions of the table"))
}

/// Returns this release and the last one.
#[must_use]
pub fn first_and_last(first: &str) -> Vec<Release> {
    vec![named(first), last()]
}

/// Returns the releases after this one, and before the last one.
#[must_use]
pub fn between_first_and_last(first: &str) -> Vec<Release> {
    let releases = since(first);

    releases[1..releases.len() - 1].to_vec()
}

#[must_use]
pub fn named(version: &str) -> Release {
    since(version)[0]
}

#[must_use]
pub fn last() -> Release {
    all().pop().expect("the table has rows")
}

impl Release {
    /// Returns the controller, if it is built. From 0.2.0, the init container and the chart are beside it.
    #[must_use]
    pub fn controller(self) -> Option<PathBuf> {
        built(self.version, CONTROLLER)
    }

    /// Returns the controller as in its image, if `scripts/released --image` has built it.
    #[must_use]
    pub fn controller_of_image(self) -> Option<PathBuf> {
        built(&format!("{}-image", self.version), CONTROLLER)
    }

    /// Returns the init container as in its image, if `scripts/released --init` has built it.
    #[must_use]
    pub fn init_of_image(self) -> Option<PathBuf> {
        built(&format!("{}-init", self.version), "kubernetes-vault-init")
    }

    /// Returns the command that builds it.
    #[must_use]
    pub fn build_command(self) -> String {
        format!("scripts/released {}", self.version)
    }
}

fn built(directory: &str, name: &str) -> Option<PathBuf> {
    let program = testbed::cache_directory().ok()?.join("released").join(directory).join(name);

    program.is_file().then_some(program)
}
