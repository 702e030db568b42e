//! Reads the sources of a plan from Vault: one with `source.rs`, or all side by side with `reader.rs`.

mod error;
mod index;
mod json;
mod keys;
pub(crate) mod lifetime;
mod mounts;
pub(crate) mod reader;
mod request;
mod source;
pub(crate) mod values;
pub(crate) mod version;

pub(crate) use self::error::ReadError;
pub(crate) use self::mounts::Mounts;
pub(crate) use self::request::Mount;
pub(crate) use self::source::read;
