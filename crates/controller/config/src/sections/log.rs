//! The section `log`, and the names of levels and formats, which the command line uses as well.

use std::str::FromStr;

use crate::yaml::section::{Context, Section};

/// The flags `--log-level` and `--log-format` override these keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Log {
    /// `log.level`: `debug`, `info`, `warn` or `error`. Default `debug`.
    pub level: Level,
    /// `log.format`: `text` or `json`. Default `text`.
    pub format: Format,
}

/// The lowest level that is logged.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Level {
    /// The default, as in the Go version.
    #[default]
    Debug,
    /// Deliveries and changes of state.
    Info,
    /// Problems that the controller retries, or that can wait.
    Warn,
    /// Problems that an operator has to fix.
    Error,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Format {
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

impl Level {
    /// From the lowest to the highest.
    pub const ALL: [(&str, Self); 4] =
        [("debug", Self::Debug), ("info", Self::Info), ("warn", Self::Warn), ("error", Self::Error)];
}

impl Format {
    pub const ALL: [(&str, Self); 2] = [("text", Self::Text), ("json", Self::Json)];
}

#[derive(Debug, thiserror::Error)]
#[error("must be one of {accepted}")]
pub struct UnknownName {
    accepted: String,
}

impl FromStr for Level {
    type Err = UnknownName;

    fn from_str(text: &str) -> Result<Self, UnknownName> {
        by_name(text, &Self::ALL)
    }
}

impl FromStr for Format {
    type Err = UnknownName;

    fn from_str(text: &str) -> Result<Self, UnknownName> {
        by_name(text, &Self::ALL)
    }
}

fn by_name<T: Copy>(text: &str, all: &[(&str, T)]) -> Result<T, UnknownName> {
    all.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).map(|&(_, value)| value).ok_or_else(|| {
        let names: Vec<&str> = all.iter().map(|&(name, _)| name).collect();
        UnknownName { accepted: names.join(", ") }
    })
}

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Log {
    Log { level: choice(section, "level", cx), format: choice(section, "format", cx) }
}

fn choice<T: FromStr<Err = UnknownName> + Default>(section: &Section<'_>, name: &str, cx: &mut Context<'_>) -> T {
    let Some(setting) = section.text(name, cx) else {
        return T::default();
    };

    setting.value.parse().unwrap_or_else(|error: UnknownName| {
        cx.problem(&setting.location, error.to_string());
        T::default()
    })
}
