//! init-environment.txt: valid and invalid environment variables, and exits without a push.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tokio::time::Instant;
use wire::duration;

use crate::helpers::case::Case;
use crate::helpers::pod::Pod;
use crate::helpers::vectors::{Section, same_version_line, sections};
use crate::helpers::world::World;

/// The variables for titles without NAME=VALUE. An empty value unsets a variable.
const SETTINGS: &[(&str, &[(&str, &str)])] = &[
    ("version", &[("VAULT_ROLE_ID", "")]),
    ("missing VAULT_ROLE_ID", &[("VAULT_ROLE_ID", "")]),
    ("bad LOG_LEVEL and missing role: which is first", &[("LOG_LEVEL", "info"), ("VAULT_ROLE_ID", "")]),
    ("unknown argument: ignored", &[("TIMEOUT", "1s")]),
];

/// The Go version waits until its TIMEOUT. The init container exits at once, with its own exit code and one message.
const PORT_TAKEN: [&str; 2] = ["port 50000 taken (silent wait)", "port taken TIMEOUT=2s"];

/// The Go version rejects this. The init container ignores letter case, and waits.
const ANY_LETTER_CASE: &str = "LOG_LEVEL=DEBUG (upper case)";

/// The variables are in the title as NAME=VALUE, or in [`SETTINGS`].
pub(crate) fn cases() -> Vec<Case> {
    let one = |section: Section| Case::of(section, move |world| check(world, section));
    sections("init-environment.txt").into_iter().map(one).collect()
}

fn settings(title: &'static str) -> Vec<(&'static str, &'static str)> {
    if let Some((_, settings)) = SETTINGS.iter().find(|(known, _)| *known == title) {
        return settings.to_vec();
    }
    let is_name = |name: &str| !name.is_empty() && name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_');
    title.split(' ').filter_map(|word| word.split_once('=')).filter(|(name, _)| is_name(name)).collect()
}

async fn check(world: &World, section: Section) -> Result<()> {
    let pod = Pod::new(world).await?;
    let settings = settings(section.title);
    if PORT_TAKEN.contains(&section.title) {
        let mut first = pod.listening(&[]).await?;
        first.wait_for_log("Listening").await?;
        return pod.start(&settings, &[])?.wait().await?.expect(5, &["Cannot listen on port 50000"]);
    }

    if section.title == ANY_LETTER_CASE {
        return pod.listening(&settings).await.map(drop);
    }

    ensure!(section.title == "version" || !settings.is_empty(), "the title says nothing that this suite can set");

    let arguments: &[&str] = match section.title {
        "version" => &["version"],
        "unknown argument: ignored" => &["serve", "--verbose"],
        _ => &[],
    };

    let started = Instant::now();
    let ended = pod.start(&settings, arguments)?.wait().await?;
    if section.title == "version" {
        ended.expect(0, &[])?;
        return same_version_line(&ended.out, section);
    }

    let message = section.message().context("the recorded start says nothing")?;
    // Success and failure match the Go version. The init container has more exit codes: 2 for the environment, 3 for
    // the timeout.
    let timed_out = message.contains("timed out");
    let first = message.trim_end_matches(" Exiting.").trim_end_matches('.');
    // Our own sentence replaces the error of Go's time package.
    let first = match first.split_once(": time: ") {
        Some((variable, _)) => format!("{variable}: {}", duration::Error),
        None => first.to_owned(),
    };
    ended.expect(if timed_out { 3 } else { 2 }, &[&first.replace('"', "\\\"")])?;

    let fatal = ended.err.lines().filter(|line| line.contains("level=fatal")).count();
    ensure!(fatal == 1, "more than the first message:\n{}", ended.err);
    ensure!(pod.files()?.is_empty(), "a file");

    if timed_out {
        let text = settings.iter().find(|(name, _)| *name == "TIMEOUT").context("no TIMEOUT")?.1;
        let wanted = Duration::try_from(duration::parse(text).map_err(|_| anyhow::anyhow!("{text}"))?);
        // A negative timeout has passed at once.
        ensure!(started.elapsed() >= wanted.unwrap_or_default(), "it ended before its TIMEOUT");
    }

    Ok(())
}
