//! Reads the commands of README.md and of docs/, and compares the output that a page shows.

use std::sync::LazyLock;

use anyhow::{Context as _, Result, ensure};
use regex::Regex;
use serde_json::Value;
use support::pages::{block, shell_blocks};
use support::paths::repository;
use testbed::poll_until;

use super::LIMIT;
use super::shell::Shell;

pub(crate) const INSTALLATION: &str = "docs/install.md";
pub(crate) const APPLICATIONS: &str = "docs/manage-applications.md";
pub(crate) const FIRST_SECRET: &str = "docs/first-secret.md";
pub(crate) const MONITORING: &str = "docs/monitoring.md";
pub(crate) const OTHER: &str = "docs/other-installations.md";
pub(crate) const RECOVERY: &str = "docs/recovery.md";

pub(crate) fn page(name: &str) -> Result<String> {
    if name.ends_with(".md") {
        testbed::runner::check_page_mark(name)?;
    }
    let path = repository().join(name);
    std::fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
}

/// Splits shell code into commands. Lines joined by `\\`, `&&` or `|` are one command.
fn commands<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let (mut found, mut continues): (Vec<String>, bool) = (Vec::new(), false);
    for line in lines.map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match found.last_mut() {
            Some(last) if continues => *last = format!("{last}\n{line}"),
            _ => found.push(line.to_owned()),
        }
        continues = ["\\", "&&", "|"].iter().any(|end| line.ends_with(end));
    }

    found
}

/// The commands of a page that have this marker.
pub(crate) fn steps(page: &str, marker: &str) -> Result<Vec<String>> {
    Ok(commands(block(page, marker)?.lines()))
}

/// The commands for a static token or Kustomize that have these markers, in this order.
pub(crate) fn other_steps(markers: &[&str]) -> Result<Vec<String>> {
    Ok(markers.iter().map(|marker| steps(OTHER, marker)).collect::<Result<Vec<_>>>()?.concat())
}

pub(crate) fn all_steps(page: &str) -> Result<Vec<String>> {
    Ok(commands(shell_blocks(page)?.lines()))
}

/// Replaces a placeholder in the page's commands.
pub(crate) fn replaced(commands: Vec<String>, text: &str, by: &str) -> Result<Vec<String>> {
    ensure!(commands.iter().any(|command| command.contains(text)), "the page does not say {text}");
    Ok(commands.into_iter().map(|command| command.replace(text, by)).collect())
}

/// Deletes a key in `values.yaml`, where a page tells its reader to. `parent` is a JSON pointer.
pub(crate) async fn delete_value(shell: &Shell, parent: &str, key: &str) -> Result<()> {
    delete_value_in(shell, "values.yaml", parent, key).await
}

pub(crate) async fn delete_value_in(shell: &Shell, file: &str, parent: &str, key: &str) -> Result<()> {
    let mut values: Value = serde_yaml::from_str(&shell.one(&format!("cat {file}")).await?)?;
    let deleted = values.pointer_mut(parent).and_then(|parent| parent.as_object_mut()?.remove(key));
    ensure!(deleted.is_some(), "{file} has no {parent}/{key}");

    shell.one(&format!("cat > {file} <<'EOF'\n{}EOF", serde_yaml::to_string(&values)?)).await.map(drop)
}

/// Checks that `printed` contains the output that the page shows after this marker.
pub(crate) fn shows(page: &str, marker: &str, printed: &str) -> Result<()> {
    let shown = block(page, marker)?;
    ensure!(is_excerpt(&shown, printed), "{page} shows:\n{shown}\nbut the output is:\n{printed}");
    Ok(())
}

/// Repeats the command until it prints what the page shows. Its exit code does not matter.
pub(crate) async fn wait_until_shown(shell: &Shell, command: &str, page: &str, marker: &str) -> Result<()> {
    wait_until_printed(shell, command, &block(page, marker)?).await.with_context(|| format!("{marker} of {page}"))
}

/// Repeats the command until its output has this excerpt. Its exit code does not matter.
pub(crate) async fn wait_until_printed(shell: &Shell, command: &str, excerpt: &str) -> Result<()> {
    let command = format!("{} || true", command.trim_end());
    let is_printed = || async { Ok(is_excerpt(excerpt, &shell.one(&command).await?).then_some(())) };
    if poll_until(&command, LIMIT, is_printed).await.is_ok() {
        return Ok(());
    }

    // One more run, for a message with both texts.
    let printed = shell.one(&command).await?;
    ensure!(is_excerpt(excerpt, &printed), "expected:\n{excerpt}\nbut the output is:\n{printed}");
    Ok(())
}

/// In `shown`, `...` stands for any text. White space and durations below 1,000 units may differ.
pub(crate) fn is_excerpt(shown: &str, printed: &str) -> bool {
    static DURATION: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\b(\d+m)?\d{1,3}(\.\d+)? ?m?s\b( \(x\d+ over \w+\))?").expect("this is a regular expression")
    });

    let normal = |text| DURATION.replace_all(text, "1s").split_whitespace().collect::<Vec<_>>().join(" ");
    let printed = normal(printed);
    let mut parts = shown.split("...").map(normal);
    parts.try_fold(printed.as_str(), |rest, part| Some(rest.split_once(&part)?.1)).is_some()
}
