//! Parses command-line values that are chosen from a list of names.

use std::ffi::OsStr;

use clap::Arg;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::error::ErrorKind;

/// Accepts the names in any letter case. The error for another value lists them.
pub fn one_of<T: Copy + Send + Sync + 'static>(all: &'static [(&'static str, T)]) -> impl TypedValueParser<Value = T> {
    OneOf(all)
}

#[derive(Clone)]
struct OneOf<T: 'static>(&'static [(&'static str, T)]);

impl<T: Copy + Send + Sync + 'static> TypedValueParser for OneOf<T> {
    type Value = T;

    fn parse_ref(&self, command: &clap::Command, arg: Option<&Arg>, text: &OsStr) -> Result<T, clap::Error> {
        let found = self.0.iter().find(|(name, _)| text.eq_ignore_ascii_case(name));
        if let Some(&(_, value)) = found {
            return Ok(value);
        }

        let names = PossibleValuesParser::new(self.0.iter().map(|&(name, _)| name));
        // clap's own error message for an invalid value.
        let refused = names.parse_ref(command, arg, text);
        Err(refused.err().unwrap_or_else(|| clap::Error::new(ErrorKind::InvalidValue).with_cmd(command)))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.0.iter().map(|&(name, _)| PossibleValue::new(name))))
    }
}
