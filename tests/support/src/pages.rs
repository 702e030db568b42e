//! Reads the code blocks of README.md and of docs/, with `scripts/blocks`.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::paths::repository;

/// The text of the blocks that follow a line `<!-- test: NAME -->`.
pub fn block(page: &str, name: &str) -> Result<String> {
    read(&[page, name])
}

/// The text of all blocks with commands, also those without a marker.
pub fn shell_blocks(page: &str) -> Result<String> {
    read(&[page])
}

fn read(arguments: &[&str]) -> Result<String> {
    testbed::runner::check_page_mark(arguments[0])?;
    let mut script = Command::new("bash");
    let output = script.arg("scripts/blocks").args(arguments).current_dir(repository()).output();
    let output = output.context("cannot start bash")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
