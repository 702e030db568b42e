//! Why a value cannot be written at a place, and what to write there. No text names a character of the value.

use super::Place;
use super::syntax::Syntax;
use crate::encoding::{Encoding, EncodingError};

const BEFORE_DOCUMENT: &str = "Assign the reference to a variable before the here-document, and write $NAME here";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(transparent)]
    Encoding(#[from] EncodingError),
    #[error("the format of this place is unknown, and a common one would change the value")]
    UnknownFormat,
    #[error("the file's format cannot hold the value at this place")]
    Format,
    #[error("the value could end the setting or the quotes that it stands in")]
    InString,
    #[error("the value would change the URL around it")]
    Url,
}

impl Place {
    /// `reference` is `PATH#KEY`, with any `decode`.
    pub fn remedy(&self, refusal: &Refusal, reference: &str) -> String {
        let with = |encoding: &str| format!("${{vault:{reference} encode={encoding}}}");
        let as_it_is = format!("If the application reads the bytes as they are, write {}", with("none"));

        match (refusal, &self.syntax) {
            (Refusal::Encoding(_), _) => format!("Write {}, if the application decodes that", with("base64")),
            (Refusal::Url, _) if self.url.is_some_and(|url| !url.is_decoded) => {
                format!("The reader of such a URL may not decode it, so change the value. {as_it_is}")
            }
            (Refusal::Url, _) => format!("Write {}. {as_it_is}", with("url")),
            (Refusal::InString, _) if self.in_string.quote == Some('"') => {
                format!("If the text is JSON, write {}. Otherwise change the value. {as_it_is}", with("json"))
            }
            (Refusal::InString, _) => format!("Give the value a setting of its own, or change it. {as_it_is}"),
            (_, Syntax::HereDocument) => format!("{BEFORE_DOCUMENT}. {as_it_is}"),
            (_, Syntax::Unknown(unknown)) if unknown.is_in_here_document() => format!("{BEFORE_DOCUMENT}. {as_it_is}"),
            (Refusal::UnknownFormat, Syntax::Unknown(unknown)) if !self.encoding.is_some_and(Encoding::is_format) => {
                let choices = unknown.choices(self.is_in_yaml_file);
                let first = choices[0];
                format!(
                    "For the escapes of {first}, write {}. Other encodings that may fit are {}. {as_it_is}",
                    with(first),
                    choices[1..].join(", ")
                )
            }
            (_, Syntax::Dotenv(_)) => {
                format!("If a shell reads the file, write {}. Otherwise change the value. {as_it_is}", with("shell"))
            }
            (_, Syntax::Ini(_)) => format!("Change the value. {as_it_is}"),
            _ => format!("Make the reference a whole string in double quotes, or change the value. {as_it_is}"),
        }
    }
}
