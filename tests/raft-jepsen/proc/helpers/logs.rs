//! Searches the replicas' logs for text that is written for Rust programmers, not for operators.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use regex::Regex;
use support::installation::replicas::{Replicas, read};

/// What must not be logged: its name, its pattern, and an example.
const FORBIDDEN: [(&str, &str, &str); 6] = [
    ("a struct's debug output", r"\b[A-Z]\w* \{ \w+: ", "eof in poll: Custom { kind: UnexpectedEof }"),
    ("an enum's debug output", r"\b[A-Z][a-z]\w*\(|[=:] ?None\b", "change=RemoveLearner(7)"),
    ("a list's debug output", r#"\[\s*"|\{[0-9a-f]{16}[,}]"#, "voters {0fcf8d1c1e9f6a3e, 1fcf8d1c1e9f6a3e}"),
    ("a Rust path", r"\b[a-z_]{3,}::[a-z_]+::\w", "source: std::io::error::Error"),
    // An id in hexadecimal has 16 digits, and an attempt has 32.
    ("a node id in decimal", r"\b[0-9]{17,20}\b", "node 1139284913309065662"),
    ("a link to a library's manual", r"docs\.rs|doc\.rust-lang", "https://docs.rs/rustls/latest/rustls/manual"),
];

pub(crate) fn are_plain(replicas: &Replicas) -> Result<()> {
    let logs: Vec<String> = replicas.log_files()?.iter().map(|file| read(file)).collect::<Result<_>>()?;
    ensure!(logs.iter().any(|log| log.contains("changing the configuration")), "the logs lack Raft's lines");

    let mut found = BTreeMap::new();
    for (name, pattern, example) in FORBIDDEN {
        let pattern = Regex::new(pattern)?;
        ensure!(pattern.is_match(example), "the pattern for {name} does not find its example");
        for line in logs.iter().flat_map(|log| log.lines()) {
            // One line for each text is enough.
            found.extend(pattern.find(line).map(|text| (text.as_str(), format!("{name}: {line}\n"))));
        }
    }

    ensure!(found.is_empty(), "the logs contain\n{}", found.into_values().collect::<String>());
    Ok(())
}
