//! Finds the strings and values of each format. A reference outside of them has an unknown format.

mod assignments;
mod programs;
pub(super) mod unknown;
mod xml;
pub(super) mod yaml;

use serde::de::IgnoredAny;

use super::dotenv;
use super::span::Span;
use crate::encoding::Encoding;
use crate::quotes::{Quotes, REFERENCE};

/// What the application gets the text as.
#[derive(Clone, Copy)]
pub enum Holder<'a> {
    /// `key`: that of the Secret or ConfigMap. A volume may give the file another `path`.
    File {
        path: &'a str,
        key: &'a str,
    },
    Variable,
}

/// Returns the format that the name or the first line states. `.conf` and `.ini` have many formats, and state none.
pub(super) fn told_by(holder: Holder<'_>, text: &str) -> Option<Encoding> {
    let by_name = match holder {
        Holder::File { path, key } => by_name(path, text).or(by_name(key, text)),
        Holder::Variable => None,
    };

    by_name.or_else(|| by_content(text))
}

fn by_name(path: &str, text: &str) -> Option<Encoding> {
    let name = path.rsplit('/').next().unwrap_or_default().to_ascii_lowercase();
    // OpenSSL has the same extension.
    let is_of_mysql = || ["[client", "[mysql", "[mariadb"].iter().any(|section| text.contains(section));

    Some(match name.rsplit_once('.')?.1 {
        "yaml" | "yml" => Encoding::Yaml,
        "json" => Encoding::Json,
        "toml" => Encoding::Toml,
        "xml" => Encoding::Xml,
        "properties" => Encoding::Properties,
        "sh" | "bash" => Encoding::Shell,
        "php" => Encoding::Php,
        "env" => Encoding::Dotenv,
        "cnf" if is_of_mysql() => Encoding::Mysql(Quotes::Unclear),
        _ if dotenv::has_usual_name(&name) => Encoding::Dotenv,
        _ => return None,
    })
}

fn by_content(text: &str) -> Option<Encoding> {
    let text = wire::byte_order_mark::strip(text).trim_start();
    let interpreter = text.strip_prefix("#!").and_then(|rest| rest.lines().next()).unwrap_or_default();

    if interpreter.split([' ', '/']).any(|word| matches!(word, "sh" | "ash" | "bash" | "dash")) {
        Some(Encoding::Shell)
    } else if text.starts_with("<?xml") {
        Some(Encoding::Xml)
    } else if text.starts_with("<?php") {
        Some(Encoding::Php)
    } else if text.starts_with(['{', '[']) && serde_json::from_str::<IgnoredAny>(&text.replace(REFERENCE, "1")).is_ok()
    {
        Some(Encoding::Json)
    } else {
        None
    }
}

/// Whether dotenv-expand may read the text.
pub(super) fn is_dot_env(holder: Holder<'_>) -> bool {
    matches!(holder, Holder::File { path, key } if dotenv::has_usual_name(path) || dotenv::has_usual_name(key))
}

/// JavaScript and Python read the escapes of JSON in both kinds of quotes.
pub(super) fn has_escapes_in_single_quotes(holder: Holder<'_>) -> bool {
    let Holder::File { path, key } = holder else { return false };

    [".js", ".cjs", ".mjs", ".ts", ".py"].iter().any(|end| path.ends_with(end) || key.ends_with(end))
}

/// Returns them in the order of the text. `is_named`: the reference names this format, and not only the file's name.
pub(super) fn spans(format: Encoding, text: &str, is_named: bool) -> Vec<Span> {
    match format {
        Encoding::Yaml => yaml::spans(text),
        Encoding::Json | Encoding::Toml => programs::json_or_toml(text, format),
        Encoding::Php => programs::php(text),
        Encoding::Shell => programs::shell(text, is_named),
        Encoding::Xml => xml::spans(text),
        Encoding::Properties => assignments::properties(text),
        Encoding::Mysql(_) | Encoding::Ini | Encoding::Dotenv => assignments::spans(text, format),
        Encoding::Url | Encoding::Base64 | Encoding::None => Vec::new(),
    }
}
