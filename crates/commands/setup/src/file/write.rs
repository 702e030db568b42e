//! Writes `installation` into a file, and keeps the user's other lines.
//!
//! Must never happen: a file that is half written, or that means something else than was intended.

use std::io;
use std::path::Path;

use serde::Serialize;
use serde_json::{Map, Value};

use super::{Draft, Installation};
use crate::failure::{Failure, Result};

const KEY: &str = "installation";

#[derive(Serialize)]
struct Top<'a> {
    installation: &'a Installation,
}

pub(crate) fn yaml(value: &impl Serialize) -> String {
    serde_saphyr::to_string(value).expect("our values have only strings as keys")
}

/// Returns the text of `old` with this installation.
pub(crate) fn with_installation(old: &Draft, installation: &Installation, path: &str) -> Result<String> {
    if old.installation == *installation {
        return Ok(old.text.clone());
    }

    let block = yaml(&Top { installation });
    let text = edited(old, &block);
    let others = |draft: &Draft| {
        let mut values: Map<String, Value> = draft.values.as_object().cloned().unwrap_or_default();
        values.remove(KEY);
        values
    };

    let kept: std::collections::BTreeSet<&str> = text.lines().collect();
    if old.text.lines().any(|line| line.contains('#') && !kept.contains(line)) {
        return Err(Failure::invalid(format!(
            "an edit of {path} would lose a comment. Write these lines into it yourself:\n\n{block}"
        )));
    }

    match Draft::parse(text.as_bytes()) {
        Ok(new) if new.installation == *installation && others(&new) == others(old) => Ok(text),
        _ => Err(Failure::invalid(format!(
            "cannot edit {path} without changing its other values. Write it as YAML with each of its top keys at the start \
             of a line, and `{KEY}:` on a line of its own."
        ))),
    }
}

/// Replaces each key of `installation` that differs. The comments in the other keys stay.
fn edited(old: &Draft, block: &str) -> String {
    let end_of_line = if old.text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut lines: Vec<String> = old.text.lines().map(str::to_owned).collect();

    match lines.iter().position(|line| line.starts_with(&format!("{KEY}:"))) {
        Some(start) => {
            let end = end_of_key(&lines, start);
            let merged = merged(&lines[start..end], block, &old.values[KEY]);
            lines.splice(start..end, merged);
        }
        None => {
            let is_header = |line: &&String| line.starts_with('#') || line.starts_with("---") || line.trim().is_empty();
            let start = lines.iter().take_while(is_header).count();
            lines.splice(start..start, block.lines().map(str::to_owned));
        }
    }

    lines.join(end_of_line) + end_of_line
}

fn merged(old: &[String], block: &str, old_values: &Value) -> Vec<String> {
    let new: Vec<String> = block.lines().map(str::to_owned).collect();
    let new_values = Draft::parse(block.as_bytes()).unwrap_or_default().values;
    let Some(depth) = old[1..].iter().find_map(|line| indentation(line)) else { return new };

    let mut lines = old.to_vec();
    for start in (1..new.len()).filter(|at| indentation(&new[*at]) == Some(2)) {
        let key = new[start].trim_start().split(':').next().unwrap_or_default();
        if old_values[key] == new_values[KEY][key] {
            continue;
        }

        let moved =
            new[start..end_of_key(&new, start)].iter().map(|line| format!("{}{}", " ".repeat(depth), &line[2..]));
        let has_key = |line: &String| indentation(line) == Some(depth) && line[depth..].starts_with(&format!("{key}:"));
        let found = lines.iter().position(has_key).map(|at| at..end_of_key(&lines, at));
        lines.splice(found.unwrap_or(lines.len()..lines.len()), moved);
    }
    lines
}

/// Returns `None` for a comment or an empty line. A list's item may have the indentation of its key.
fn indentation(line: &str) -> Option<usize> {
    let content = line.trim_start_matches(' ');
    let spaces = line.len() - content.len();

    (!content.is_empty() && !content.starts_with('#')).then(|| spaces + usize::from(content.starts_with("- ")))
}

/// Returns the index after the last line of the key at `start`.
fn end_of_key(lines: &[String], start: usize) -> usize {
    let depth = indentation(&lines[start]);
    let content = (start + 1..lines.len()).filter(|at| indentation(&lines[*at]).is_some());

    content.take_while(|at| indentation(&lines[*at]) > depth).last().unwrap_or(start) + 1
}

/// Finds a directory that is missing or read-only before Vault is changed.
pub(crate) fn check_writable(path: &str) -> Result<()> {
    util::files::temporary_beside(Path::new(path)).map(drop).map_err(|error| cannot_write(path, &error))
}

pub(crate) fn save(path: &str, text: &str) -> Result<()> {
    util::files::replace(Path::new(path), text).map_err(|error| cannot_write(path, &error))
}

fn cannot_write(path: &str, error: &io::Error) -> Failure {
    Failure::invalid(format!("cannot write {path}: {}. Name a file in a directory that you may write.", error.kind()))
}
