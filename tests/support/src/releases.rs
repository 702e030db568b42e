//! The last release of `tests/fixtures/released/releases.tsv`, and the directory in which `scripts/released` builds it.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use crate::paths::repository;

const TABLE: &str = include_str!("../../fixtures/released/releases.tsv");

/// The command that builds it.
pub const BUILD_COMMAND: &str = "scripts/released";

const CONTROLLER: &str = "kubernetes-vault";

#[derive(Clone, Copy)]
pub struct Release {
    pub version: &'static str,
    pub commit: &'static str,
}

#[must_use]
pub fn last() -> Release {
    let row = TABLE.lines().last().expect("the table has rows");
    let columns: Vec<&str> = row.split('\t').collect();

    Release { version: columns[0], commit: columns[1] }
}

impl Release {
    /// Returns a directory with these paths of the release, or `None` if this clone lacks it.
    pub fn export(self, paths: &[&str]) -> Result<Option<TempDir>> {
        let commit = self.commit;
        let found = Command::new("git").current_dir(repository()).args(["cat-file", "-e", commit]).output();
        if !found.is_ok_and(|output| output.status.success()) {
            println!(
                "LEFT OUT: the upgrade of the released manifests, because this is not a git clone with its history"
            );
            return Ok(None);
        }

        let directory = tempfile::tempdir()?;
        let archive = directory.path().join("released.tar");
        let mut git = Command::new("git");
        git.current_dir(repository()).args(["archive", "--output"]).arg(&archive).arg(commit).args(paths);
        ensure!(git.status()?.success(), "{commit} lacks one of {paths:?}");

        let status = Command::new("tar").arg("-xf").arg(&archive).current_dir(&directory).status()?;
        ensure!(status.success(), "tar: {status}");
        Ok(Some(directory))
    }

    /// Returns the controller, if it is built. The init container and the chart are beside it.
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
}

fn built(directory: &str, name: &str) -> Option<PathBuf> {
    let program = testbed::cache_directory().ok()?.join("released").join(directory).join(name);

    program.is_file().then_some(program)
}
