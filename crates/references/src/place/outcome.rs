//! What becomes of a value at its place. No text of a refusal names a character of the value.

use std::borrow::Cow;

use crate::encoding::EncodingError;

pub struct Written<'a> {
    pub bytes: Cow<'a, [u8]>,
    pub removed: Removed,
}

/// The characters that the text around a value must lose.
#[derive(Debug, PartialEq, Eq)]
pub enum Removed {
    Nothing,
    /// The bytes have quotes of their own, which replace the quote on each side of the reference.
    Quotes,
    /// The offset of the `-` in each `|-` of YAML that would drop the value's last line break.
    Dashes(Vec<usize>),
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(transparent)]
    Encoding(#[from] EncodingError),
    #[error("the format of this place is unknown, and a common one would change the value")]
    UnknownFormat,
    #[error("the file's format cannot hold the value at this place")]
    Format,
    #[error("Next.js and dotenv-expand would change the value, and the reader of this file is unknown")]
    DotenvReader,
    #[error("the value could end the setting or the quotes that it stands in")]
    InString,
    #[error("the value would change the URL around it")]
    Url,
    #[error("the value needs percent-encoding, and some readers of such a URL do not decode that")]
    UrlReader,
    #[error("it is unknown whether the value is already percent-encoded")]
    MaybeEncoded,
    #[error("it is unknown whether the value already has the indentation of its YAML block")]
    MaybeIndented,
    #[error("the YAML block would drop the value's last line break")]
    LastLineBreak,
}

impl Written<'_> {
    pub(super) fn only(bytes: impl Into<Vec<u8>>) -> Self {
        Self { bytes: Cow::Owned(bytes.into()), removed: Removed::Nothing }
    }
}
