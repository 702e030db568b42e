//! Parses a line `NAME=REFERENCE [OPTION...]` of SECRET_FILES or SECRET_ENV.

use std::fmt;

use crate::certificate::{CERTIFICATE, PRIVATE_KEY};
use crate::encoding::Encoding;
use crate::place::dotenv;
use crate::reference::{self, Reference, ReferenceError, Source, Variables};
use crate::variable::is_valid_name;

/// Each reference may cost a request, and `keep` has a schedule for each.
pub const REFERENCES_MAX: usize = 256;

/// In a memory volume each file takes at least one page, so this many take 4 MiB.
pub const FILES_MAX: usize = 1024;

/// The longest file name in Linux. It also applies to a whole path, and so limits the depth.
pub const NAME_BYTES_MAX: usize = 255;

/// The longest name of a container in Kubernetes.
const CONTAINER_BYTES_MAX: usize = 63;

/// All containers that mount the volume can read the file, whatever their user.
pub const MODE: u32 = 0o444;

pub(crate) const OPTIONAL: &str = "optional";

/// One reference, and where its value goes.
#[derive(Debug, PartialEq, Eq)]
pub struct Line {
    pub target: Target,
    pub source: Source,
    /// `None`: the whole secret.
    pub key: Option<String>,
    pub options: Options,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// The pod also starts if Vault has no such secret or key.
    pub is_optional: bool,
    pub is_base64: bool,
    /// Applied after the decoding.
    pub encoding: Option<Encoding>,
    /// This is `encode=pkcs12`. Unlike an [`Encoding`], it gives a binary file.
    pub is_truststore: bool,
    pub format: Option<Format>,
    mode: Option<u32>,
}

/// `format=` writes a whole secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Json,
    /// Assignments for a POSIX shell, and for dotenv as far as it can read them.
    Env,
    /// The same with `export`, for a shell that starts a program.
    Export,
    Properties,
    /// A directory gets `tls.crt`, `tls.key` and `ca.crt`.
    Tls,
    Pkcs12,
}

/// [`file()`] or [`variable`].
pub type TargetParser = fn(&str) -> Result<Target, LineError>;

#[derive(Debug, PartialEq, Eq)]
pub enum Target {
    File(String),
    /// One file for each key. The name ends with a slash.
    Directory(String),
    Variable {
        container: String,
        name: String,
    },
    /// A value for the text of a Secret or ConfigMap. It has a file of its own, because `keep` holds no values, and
    /// writes the text again when another value in it changes.
    Part {
        /// The entry's index in the plan.
        number: usize,
        /// The object, key and line of its first use.
        origin: String,
        /// It is inside the text of a file, and not a whole value.
        is_in_file: bool,
    },
}

#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    #[error("it has no reference. Write NAME=REFERENCE, without spaces around =")]
    NoReference,
    #[error(
        "the name is not a path inside the directory. Use at most {NAME_BYTES_MAX} bytes, and no part that is empty, is \
         `.`, or starts with `..`"
    )]
    FileName,
    #[error("the name has a quote, which would be a part of the file's name. Remove it")]
    QuotedName,
    #[error(
        "the name is not CONTAINER/VARIABLE. A variable starts with a letter or _, and continues with letters, digits, \
         _, . or -"
    )]
    VariableName,
    #[error(
        "an option is unknown or repeated. Write each reference on its own line, and a space in it as %20. Files take \
         optional, format=, decode=base64, encode= and mode=0440; variables take optional, decode=base64 and encode=, \
         as references in a text do"
    )]
    Option,
    #[error(
        "the encoding is unknown. Write encode=url, json, yaml, toml, xml, properties, ini, dotenv, shell, mysql, php, \
         base64, pkcs12 or none"
    )]
    Encoding,
    #[error("encode=pkcs12 gives a whole binary file. Use it in vault-secret-files, or as a whole mounted value")]
    TruststoreAsText,
    #[error("the format is unknown. Write format=json, env, export, properties, tls or pkcs12")]
    Format,
    #[error("the mode is not an octal number from 0400 to 0777. Write for example mode=0440")]
    Mode,
    #[error("it has no key. Add #KEY directly after the path, or for a whole secret use NAME/= or format=json")]
    NoKey,
    #[error("it takes one key. Add #KEY directly after the path")]
    ValueWithoutKey,
    #[error("a directory gets all keys. Remove #KEY, or the / after the name")]
    DirectoryWithKey,
    #[error(
        "format= writes the whole secret into one file. Use it without NAME/, #KEY, decode and encode. Only format=env \
         takes encode=shell or encode=dotenv"
    )]
    WholeSecret,
    #[error("format=tls writes three files into a directory. Write NAME/=, and use it without #KEY, decode and encode")]
    TlsDirectory,
    #[error("an earlier line has {0}. Use another name")]
    Conflict(String),
    #[error("there are more than {REFERENCES_MAX} distinct references. Use NAME/= or format=json for whole secrets")]
    TooMany,
    #[error("there are more than {FILES_MAX} files. Use format=json for whole secrets")]
    TooManyFiles,
}

/// Splits SECRET_FILES or SECRET_ENV into lines. A file from a Windows editor may start with a byte order mark.
pub fn split(text: &str) -> impl Iterator<Item = &str> {
    wire::byte_order_mark::strip(text).lines().flat_map(|line| line.split('\r'))
}

impl Line {
    /// `None` for an empty line or a comment.
    pub fn parse(text: &str, target: TargetParser, get: Variables<'_>) -> Result<Option<Self>, LineError> {
        let text = without_quotes(text);
        let mut words = text.split_whitespace().take_while(|word| !word.starts_with('#'));
        let Some(first) = words.next() else { return Ok(None) };
        let pair = first.split_once('=').filter(|(_, reference)| !reference.is_empty());
        let (name, reference) = pair.ok_or(LineError::NoReference)?;
        let reference = reference.strip_prefix("vault:").unwrap_or(reference);
        Self::new(target(name)?, std::iter::once(reference).chain(words), get).map(Some)
    }

    /// `words`: the reference without `vault:`, and its options.
    pub fn new<'a>(
        target: Target,
        mut words: impl Iterator<Item = &'a str>,
        get: Variables<'_>,
    ) -> Result<Self, LineError> {
        let Reference { mut source, key } = reference::parse(words.next().unwrap_or_default())?;
        source.expand_variables(get)?;

        let options = Options::parse(words, &target)?;
        let converts = options.is_base64 || options.encodes();
        let is_tls = options.format == Some(Format::Tls);
        match (&target, &key) {
            (Target::Directory(_), None) if is_tls && !converts => {}
            _ if is_tls => return Err(LineError::TlsDirectory),
            (Target::Variable { .. } | Target::Part { is_in_file: true, .. }, _) if options.is_truststore => {
                return Err(LineError::TruststoreAsText);
            }
            (Target::File(_), None) if options.format.is_some() && !converts || options.names_reader() => {}
            _ if options.format.is_some() => return Err(LineError::WholeSecret),
            (Target::File(_), None) => return Err(LineError::NoKey),
            (Target::Variable { .. } | Target::Part { .. }, None) => return Err(LineError::ValueWithoutKey),
            (Target::Directory(_), Some(_)) => return Err(LineError::DirectoryWithKey),
            _ => {}
        }

        Ok(Self { target, source, key, options })
    }

    /// Returns the keys that it reads by name.
    pub fn keys(&self) -> Vec<&str> {
        if self.options.takes_certificate() {
            vec![CERTIFICATE, PRIVATE_KEY]
        } else {
            Vec::from_iter(self.key.as_deref())
        }
    }
}

impl Options {
    fn parse<'a>(words: impl Iterator<Item = &'a str>, target: &Target) -> Result<Self, LineError> {
        let mut options = Self::default();
        for word in words {
            let word = word.to_ascii_lowercase();
            match word.split_once('=') {
                None if word == OPTIONAL && !options.is_optional => options.is_optional = true,
                Some(("decode", "base64")) if !options.is_base64 => options.is_base64 = true,
                Some(("encode", "pkcs12")) if !options.encodes() => options.is_truststore = true,
                Some(("encode", name)) if !options.encodes() => {
                    options.encoding = Some(Encoding::parse(name).ok_or(LineError::Encoding)?);
                }
                _ if !target.is_file() => return Err(LineError::Option),
                Some(("format", name)) if options.format.is_none() => {
                    options.format = Some(format(name)?);
                }
                Some(("mode", digits)) if options.mode.is_none() => {
                    // `keep` must be able to read the file back.
                    let number = u32::from_str_radix(digits, 8).ok().filter(|mode| (0o400..=0o777).contains(mode));
                    options.mode = Some(number.ok_or(LineError::Mode)?);
                }
                _ => return Err(LineError::Option),
            }
        }

        Ok(options)
    }

    fn encodes(&self) -> bool {
        self.encoding.is_some() || self.is_truststore
    }

    /// After `format=env`, an encoding says which program reads the file.
    fn names_reader(&self) -> bool {
        let is_reader = matches!(self.encoding, Some(Encoding::Shell | Encoding::Dotenv));

        self.format == Some(Format::Env) && is_reader && !self.is_base64
    }

    /// Whether a whole secret goes into a file named `.env`, and the line does not say which program reads that.
    pub fn has_unknown_reader(&self, target: &Target) -> bool {
        let is_dot_env = matches!(target, Target::File(name) if dotenv::has_usual_name(name));

        is_dot_env && self.format == Some(Format::Env) && self.encoding.is_none()
    }

    pub fn takes_certificate(&self) -> bool {
        matches!(self.format, Some(Format::Tls | Format::Pkcs12))
    }

    pub fn is_pkcs12(&self) -> bool {
        self.is_truststore || self.format == Some(Format::Pkcs12)
    }

    pub fn mode(&self) -> u32 {
        self.mode.unwrap_or(MODE)
    }
}

fn format(name: &str) -> Result<Format, LineError> {
    match name {
        "json" => Ok(Format::Json),
        "env" => Ok(Format::Env),
        "export" => Ok(Format::Export),
        "properties" => Ok(Format::Properties),
        "tls" => Ok(Format::Tls),
        "pkcs12" => Ok(Format::Pkcs12),
        _ => Err(LineError::Format),
    }
}

/// Removes the quotes of `NAME="REFERENCE OPTION"`, which a shell or an env file would need.
fn without_quotes(line: &str) -> String {
    let unquoted = line.split_once('=').and_then(|(name, rest)| {
        let quote = rest.chars().next().filter(|first| matches!(first, '"' | '\''))?;
        let (inside, after) = rest[1..].split_once(quote)?;
        Some(format!("{name}={inside}{after}"))
    });
    unquoted.unwrap_or_else(|| line.to_owned())
}

pub fn file(name: &str) -> Result<Target, LineError> {
    if name.contains(['"', '\'']) {
        return Err(LineError::QuotedName);
    }

    let directory = name.strip_suffix('/');
    if name.len() > NAME_BYTES_MAX || !directory.unwrap_or(name).split('/').all(is_file_name) {
        return Err(LineError::FileName);
    }
    Ok(if directory.is_some() { Target::Directory(name.to_owned()) } else { Target::File(name.to_owned()) })
}

/// Names that start with `..` are reserved, as in a mounted Secret.
pub fn is_file_name(name: &str) -> bool {
    !matches!(name, "" | ".")
        && !name.starts_with("..")
        && name.len() <= NAME_BYTES_MAX
        && !name.contains(|c: char| c == '/' || c.is_control())
}

pub fn variable(name: &str) -> Result<Target, LineError> {
    let (container, name) = name.split_once('/').ok_or(LineError::VariableName)?;
    let is_valid = (1..=CONTAINER_BYTES_MAX).contains(&container.len())
        && container.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && is_valid_name(name);
    let target = Target::Variable { container: container.to_owned(), name: name.to_owned() };
    is_valid.then_some(target).ok_or(LineError::VariableName)
}

impl Target {
    /// Whether it is in SECRETS_PATH. All others are in SECRET_ENV_PATH.
    pub fn is_file(&self) -> bool {
        matches!(self, Self::File(_) | Self::Directory(_))
    }

    /// Whether both have the same name, or one is inside the other.
    pub fn overlaps(&self, other: &Self) -> bool {
        let (Self::File(one) | Self::Directory(one), Self::File(two) | Self::Directory(two)) = (self, other) else {
            return self == other;
        };
        one.split_terminator('/').zip(two.split_terminator('/')).all(|(one, two)| one == two)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(name) => write!(f, "the file {name}"),
            Self::Directory(name) => write!(f, "the directory {name}"),
            Self::Variable { container, name } => write!(f, "the variable {container}/{name}"),
            Self::Part { origin, .. } => write!(f, "the value in {origin}"),
        }
    }
}
