//! Computes the content of the files in `render.rs`, and writes them in `volumes.rs`, so that they change together.

mod bundle;
mod convert;
pub(super) mod env_file;
mod errors;
mod format;
mod generations;
mod links;
mod nofollow;
mod places;
pub(super) mod render;
mod variable_files;
mod volumes;

pub(crate) use self::bundle::unpack;
pub(crate) use self::convert::decode;
pub(crate) use self::errors::Errors;
pub(crate) use self::generations::{read_current_file, read_new_generation};
pub(crate) use self::render::all_errors;
pub(crate) use self::volumes::{Comparison, Digest, Unchanged, Volumes};
