//! Installs programs from conda-forge, if a package manager for it is available.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};

use super::progress;

const TOOLS: [&str; 3] = ["micromamba", "mamba", "conda"];

/// The first available package manager.
pub(super) fn tool() -> Option<&'static str> {
    let path = env::var_os("PATH")?;
    TOOLS.into_iter().find(|tool| env::split_paths(&path).any(|directory| directory.join(tool).is_file()))
}

/// Installs packages in `work`, and moves their programs to `output`.
pub(super) fn install(
    packages: &[&str],
    programs: impl Iterator<Item = &'static str>,
    work: &Path,
    output: &Path,
) -> Result<()> {
    let tool = tool().context("micromamba, mamba or conda must be on PATH")?;
    let prefix = work.join("prefix");
    let mut command = Command::new(tool);
    command
        .args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge", "--prefix"])
        .arg(&prefix)
        .args(packages)
        // Keeps downloaded packages out of the user's home directory.
        .env("CONDA_PKGS_DIRS", work.join("packages"))
        .env("MAMBA_ROOT_PREFIX", work.join("root"));

    progress::run(&mut command, &format!("{tool} installs {}", packages.join(" ")), |_| "installing".to_owned())?;
    for program in programs {
        let installed = prefix.join("bin").join(program);
        if installed.exists() {
            std::fs::rename(&installed, output.join(program)).with_context(|| format!("cannot move {program}"))?;
        }
    }

    Ok(())
}
