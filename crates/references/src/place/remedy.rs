//! What to write in place of a reference whose value was refused.
//!
//! Must never happen: an encoding without the condition under which it gives the exact value.

use super::Place;
use super::outcome::Refusal;
use super::syntax::Syntax;
use super::unknown::Unknown;
use crate::encoding::Encoding;
use crate::quotes::Quotes;

const BEFORE_DOCUMENT: &str = "Assign the reference to a variable before the here-document, and write $NAME here";
const IN_DOUBLE_QUOTES: &str = "Put the whole string in double quotes, or change the value";
const AROUND_THE_SETTING: &str = r#", and put """ on each side of the setting's whole value"#;
const AS_VARIABLE: &str = "For Next.js or dotenv-expand, use an environment variable in place of this line";

impl Place {
    /// `reference` is `PATH#KEY`, with its other options.
    pub fn remedy(&self, refusal: &Refusal, reference: &str) -> String {
        let when =
            |condition: &str, encoding: &str| format!("If {condition}, write ${{vault:{reference} encode={encoding}}}");

        let as_it_is = when("the application reads the bytes as they are", "none");
        let for_shell = when("a shell reads the text", "shell");
        let for_grafana = when("Grafana reads the text", "ini") + AROUND_THE_SETTING;
        let otherwise = "Otherwise change the value".to_owned();

        let sentences = match (refusal, &self.syntax) {
            (Refusal::Encoding(_), _) => vec![when("the application decodes base64", "base64"), otherwise],
            (Refusal::MaybeEncoded, _) => {
                vec![when("Vault holds the password itself", "url"), when("Vault holds it percent-encoded", "none")]
            }
            (Refusal::MaybeIndented, _) => vec![
                when("Vault holds it with that indentation", "none"),
                "Otherwise give the value a block or a file of its own".to_owned(),
            ],
            (Refusal::LastLineBreak, _) => vec!["Write | in place of |- before that block".to_owned()],
            (Refusal::UrlReader, _) => vec![when("the application decodes the URL", "url"), as_it_is],
            (Refusal::Url, _) => vec![when("the value is one part of the URL", "url"), as_it_is],
            (Refusal::DotenvReader, _) => {
                vec![when("dotenv or python-dotenv reads the text", "dotenv"), for_shell, AS_VARIABLE.to_owned()]
            }
            (Refusal::InString, _) if self.in_string.quote == Some('"') => {
                vec![when("the string holds JSON", "json"), as_it_is, otherwise]
            }
            (Refusal::InString, _) => vec!["Give the value a setting of its own, or change it".to_owned(), as_it_is],
            (_, Syntax::HereDocument | Syntax::Unknown(Unknown { is_in_here_document: true, .. })) => {
                vec![BEFORE_DOCUMENT.to_owned()]
            }
            (_, Syntax::Unknown(unknown)) if !self.encoding.is_some_and(Encoding::is_format) => {
                let formats = format!(
                    "Otherwise write encode= and the format of the text: {}json, toml, xml, properties, shell, dotenv, \
                     mysql, php or ini",
                    // In a block, that would name the file around it.
                    if self.block.is_some() { "" } else { "yaml, " }
                );

                let likely = match likely_format(*unknown, self.block.is_some()) {
                    _ if unknown.is_in_section && unknown.quotes == Quotes::None => Some(for_grafana),
                    likely => likely.map(|(condition, encoding)| when(condition, encoding)),
                };

                likely.into_iter().chain([as_it_is, formats]).collect()
            }
            (_, Syntax::Unknown(_)) => vec![IN_DOUBLE_QUOTES.to_owned(), as_it_is],
            (_, Syntax::Dotenv(_)) => vec![for_shell, otherwise],
            (_, Syntax::Ini(Quotes::None)) => vec![for_grafana, as_it_is, otherwise],
            (_, Syntax::Ini(_) | Syntax::Comment) => vec![as_it_is, otherwise],
            (_, Syntax::YamlBlock(_) | Syntax::YamlFolded(_)) => {
                vec!["Write the string on one line and in double quotes, or change the value".to_owned()]
            }
            _ => vec![IN_DOUBLE_QUOTES.to_owned()],
        };

        sentences.join(". ")
    }
}

/// Returns a condition that the line suggests, and the encoding for it.
fn likely_format(unknown: Unknown, is_in_block: bool) -> Option<(&'static str, &'static str)> {
    let is_whole_scalar = unknown.starts_scalar && unknown.ends_scalar;

    match unknown.quotes {
        _ if unknown.is_in_markup => Some(("the text is XML", "xml")),
        _ if unknown.is_in_yaml && !is_in_block => Some(("the text is YAML", "yaml")),
        Quotes::None if unknown.is_in_yaml && is_whole_scalar => Some(("the block holds YAML", "json")),
        _ if unknown.is_assigned && !unknown.is_in_section => Some(("a shell reads the text", "shell")),
        Quotes::Double => Some(("the string has the escapes of JSON", "json")),
        _ => None,
    }
}
