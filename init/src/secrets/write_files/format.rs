//! `format=` writes a whole secret.

use references::encoding::{Encoding, properties};
use references::line::Format;
use references::place::dotenv;
use zeroize::Zeroizing;

use crate::clock;
use crate::secrets::certificates::{CertificateError, Identity, pkcs12};
use crate::secrets::plan::Entry;
use crate::secrets::read_vault::values::{COUNTDOWN, Values};
use crate::secrets::tree::TOTAL_BYTES_MAX;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum FormatError {
    #[error(
        "the key {0:?} is not a name of a variable. Use letters, digits and _ without a digit at the start, or use \
         format=properties or format=json"
    )]
    Name(String),
    #[error("the value of the key {0} contains NUL, which no variable can hold. Use format=json")]
    Nul(String),
    #[error(
        "Next.js and dotenv-expand would change the values of {0}, and the reader of this file is unknown. If dotenv or \
         python-dotenv reads the file, add encode=dotenv after format=env. If a shell reads the file, add encode=shell. \
         For Next.js or dotenv-expand, use environment variables, as `kubernetes-vault env-from` writes them"
    )]
    Expanded(String),
    #[error(
        "a dotenv library would change the values of {0}. If a shell reads the file, write format=env encode=shell. \
         Otherwise use format=json"
    )]
    NotForDotenv(String),
    #[error("the file has more than {} MiB. Use format=json", TOTAL_BYTES_MAX >> 20)]
    TooLarge,
    #[error(transparent)]
    Certificate(#[from] CertificateError),
}

/// How much of a key an error shows, so that the remedy fits into the log line.
const KEY_CHARS_MAX: usize = 200;

/// How much of a value is escaped at once. Escapes make it up to six times as long.
pub(super) const PIECE_BYTES_MAX: usize = 16 << 10;

/// Each has its name in the line's directory. A single file has an empty name.
type Files = Vec<(&'static str, Zeroizing<Vec<u8>>)>;

/// The programs that may read a file with `format=env`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reader {
    Shell,
    /// A dotenv library that expands nothing.
    Dotenv,
    /// The file is named `.env`, and its line names no reader.
    Unknown,
}

impl Reader {
    pub(super) fn of(entry: &Entry) -> Self {
        match entry.options.encoding {
            Some(Encoding::Dotenv) => Self::Dotenv,
            _ if entry.options.has_unknown_reader(&entry.target) => Self::Unknown,
            _ => Self::Shell,
        }
    }
}

pub(super) fn write(format: Format, reader: Reader, values: &Values) -> Result<Files, FormatError> {
    if format == Format::Env && reader != Reader::Shell {
        check_dotenv(reader, values)?;
    }

    let content = match format {
        Format::Json => values.keys.json().as_bytes().to_vec().into(),
        Format::Env | Format::Export | Format::Properties => lines(format, values)?,
        Format::Tls => return Ok(Identity::of(values, clock::now())?.tls_files()),
        Format::Pkcs12 => pkcs12::keystore(&Identity::of(values, clock::now())?)?,
    };
    Ok(vec![("", content)])
}

/// Counts the bytes first. A buffer that grows would need up to three times the memory of the file.
fn lines(format: Format, values: &Values) -> Result<Zeroizing<Vec<u8>>, FormatError> {
    let mut bytes = 0;
    write_lines(format, values, &mut |text| bytes += text.len())?;
    if bytes > TOTAL_BYTES_MAX {
        return Err(FormatError::TooLarge);
    }

    let mut content = Zeroizing::new(Vec::with_capacity(bytes));
    write_lines(format, values, &mut |text| content.extend_from_slice(text.as_bytes()))?;
    Ok(content)
}

fn write_lines(format: Format, values: &Values, write: &mut dyn FnMut(&str)) -> Result<(), FormatError> {
    // With the countdown, each read would change the file.
    for (key, value) in values.keys.iter().filter(|(key, _)| !values.counts_down || key != COUNTDOWN) {
        if format == Format::Properties {
            pieces(&key).for_each(|piece| write(&properties(piece)));
            write("=");
            pieces(&value).for_each(|piece| write(&properties(piece)));
            write("\n");
            continue;
        }

        check_variable(&key, &value)?;
        if format == Format::Export {
            write("export ");
        }
        write(&key);
        if format == Format::Env && dotenv::quote_for(&value) == Some('"') {
            ["=\"", &value, "\"\n"].into_iter().for_each(&mut *write);
        } else {
            write("='");
            pieces(&value).for_each(|piece| write(&piece.replace('\'', r"'\''")));
            write("'\n");
        }
    }

    Ok(())
}

pub(super) fn pieces(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let piece;
        (piece, text) = text.split_at(text.floor_char_boundary(PIECE_BYTES_MAX));
        (!piece.is_empty()).then_some(piece)
    })
}

fn check_dotenv(reader: Reader, values: &Values) -> Result<(), FormatError> {
    let keys_with = |is_changed: fn(&str) -> bool| {
        let changed = values.keys.iter().filter(|(_, value)| is_changed(value)).take(KEY_CHARS_MAX);
        let names = Vec::from_iter(changed.map(|(key, _)| references::encode(&key).to_string())).join(", ");
        (!names.is_empty()).then(|| String::from_iter(names.chars().take(KEY_CHARS_MAX)))
    };

    if let Some(keys) = keys_with(|value| dotenv::quote_for(value).is_none()) {
        return Err(FormatError::NotForDotenv(keys));
    }
    match keys_with(dotenv::is_expanded) {
        Some(keys) if reader == Reader::Unknown => Err(FormatError::Expanded(keys)),
        _ => Ok(()),
    }
}

fn check_variable(key: &str, value: &str) -> Result<(), FormatError> {
    let shown = || key.chars().take(KEY_CHARS_MAX).collect();
    let is_name = key.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !is_name {
        return Err(FormatError::Name(shown()));
    }
    if value.contains('\0') {
        return Err(FormatError::Nul(shown()));
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    fn written(format: Format, json: &str) -> Result<String, FormatError> {
        write(format, Reader::Shell, &Values::parse(json).unwrap())
            .map(|files| String::from_utf8(files[0].1.to_vec()).unwrap())
    }

    #[test]
    fn a_shell_reads_the_env_format_unchanged() {
        let value = "it's \"$(id)\" `id` \\\nB='x'\r\n";
        let file = written(Format::Env, &serde_json::json!({"A": value, "n": 1, "E": ""}).to_string()).unwrap();
        let script = file + r#"printf %s "$A|$n|$E|${B-unset}""#;
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("{value}|1||unset"));
    }

    #[test]
    fn export_format_reaches_the_shells_programs() {
        let file = written(Format::Export, r#"{"A":"it's\nexport B=1"}"#).unwrap();
        let output = Command::new("sh").args(["-c", &(file + "printenv A B")]).output().unwrap();
        assert_eq!(String::from_utf8(output.stdout).unwrap(), "it's\nexport B=1\n");
    }

    #[test]
    fn env_format_refuses_what_a_shell_cannot_hold() {
        for key in ["a-b", "1a", "", "a;id"] {
            assert_eq!(written(Format::Env, &format!(r#"{{"{key}":"v"}}"#)), Err(FormatError::Name(key.to_owned())));
        }
        assert_eq!(written(Format::Env, r#"{"a":"\u0000"}"#), Err(FormatError::Nul("a".to_owned())));
    }

    #[test]
    fn properties_have_one_line_for_each_key() {
        let file = written(Format::Properties, r##"{"db.user":"a\nb=c","#a b":"é"}"##);
        assert_eq!(file.unwrap(), "\\#a\\ b=\\u00e9\ndb.user=a\\nb\\=c\n");
    }

    #[test]
    fn long_value_is_escaped_like_a_short_one() {
        let json = format!(r#"{{"k":"{}"}}"#, "é'".repeat(PIECE_BYTES_MAX));
        assert_eq!(written(Format::Properties, &json), Ok(format!("k={}\n", r"\u00e9\u0027".repeat(PIECE_BYTES_MAX))));
    }

    #[test]
    fn the_countdown_of_a_static_role_is_left_out() {
        let values = Values { counts_down: true, ..Values::parse(r#"{"password":"a","ttl":59}"#).unwrap() };
        assert_eq!(*write(Format::Env, Reader::Shell, &values).unwrap()[0].1, b"password='a'\n");
    }
}
