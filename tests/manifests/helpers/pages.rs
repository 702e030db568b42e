//! Reads the commands of README.md, of docs/ and of a script's output.

use anyhow::{Context as _, Result, ensure};
use support::paths::repository;

pub(crate) fn page(name: &str) -> Result<String> {
    let path = repository().join(name);
    std::fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
}

/// The part of a page below a heading, up to the next heading of the same or a higher level.
pub(crate) fn section<'a>(page: &'a str, heading: &str) -> Result<&'a str> {
    let (_, rest) = page.split_once(&format!("\n{heading}")).with_context(|| format!("there is no {heading:?}"))?;
    let level = heading.chars().take_while(|&c| c == '#').count();
    let ends = |line: &&str| {
        let hashes = line.chars().take_while(|&c| c == '#').count();
        (1..=level).contains(&hashes) && line[hashes..].starts_with(' ')
    };
    let end = rest.lines().skip(1).find(ends).and_then(|line| rest.find(&format!("\n{line}\n")));
    Ok(&rest[..end.unwrap_or(rest.len())])
}

/// The commands of a text: lines indented by four or more, or fenced shell blocks. Lines joined by `\\`, `&&` or `|`
/// are one command.
pub(crate) fn commands(text: &str) -> Vec<String> {
    let (mut found, mut fence): (Vec<String>, Option<bool>) = (Vec::new(), None);
    let mut continues = false;
    for line in text.lines() {
        if let Some(language) = line.strip_prefix("```") {
            fence = if fence.is_some() { None } else { Some(language.starts_with("sh")) };
            continue;
        }
        let command = line.trim();
        if !fence.unwrap_or(line.starts_with("    ")) || command.is_empty() || command.starts_with('#') {
            continues = false;
            continue;
        }
        match found.last_mut() {
            Some(last) if continues => *last = format!("{last}\n{command}"),
            _ => found.push(command.to_owned()),
        }
        continues = ["\\", "&&", "|"].iter().any(|end| command.ends_with(end));
    }
    found
}

/// The commands below a heading of a page.
pub(crate) fn steps(name: &str, heading: &str) -> Result<Vec<String>> {
    Ok(commands(section(&page(name)?, heading)?))
}

/// Replaces a placeholder in the page's commands.
pub(crate) fn replaced(commands: Vec<String>, text: &str, by: &str) -> Result<Vec<String>> {
    ensure!(commands.iter().any(|command| command.contains(text)), "the page does not say {text}");
    Ok(commands.into_iter().map(|command| command.replace(text, by)).collect())
}

/// The commands in a script's output, indented by two.
pub(crate) fn printed_commands(printed: &str) -> Vec<String> {
    commands(&printed.replace("\n  ", "\n    "))
}
