//! Parsers and checks for single values: addresses, names, files and TTLs.

pub(crate) mod files;
pub(crate) mod listen;
pub(crate) mod names;
pub(crate) mod namespace;
pub(crate) mod peers;
pub(crate) mod rules;
pub(crate) mod token_form;
pub(crate) mod ttl;
