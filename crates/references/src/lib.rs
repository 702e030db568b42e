//! What a reference to a secret is, and where a pod has one. No I/O.
//!
//! The admission policies have the same rules in CEL. `cases.tsv` binds both, and lists where they differ.

pub mod all_keys;
pub mod certificate;
pub mod description;
pub mod encoding;
pub mod entries;
pub mod env_file;
pub mod expansion;
#[cfg(test)]
mod fuzz;
pub mod key;
pub mod line;
pub mod mount;
pub mod place;
pub mod pod;
mod quotes;
mod reference;
pub mod summary;
#[cfg(test)]
mod tests;
pub mod text;
pub mod uses;
pub mod variable;

pub use self::reference::{Reference, ReferenceError, STORE_VARIABLE, Source, Variables, encode, parse};
