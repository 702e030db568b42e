//! Generates the manifests that install the controller: `kubernetes-vault manifests`, and most of `deploy/`.
//!
//! The objects are in `templates/`. The output depends only on the flags. It never contains a secret, and grants only
//! permissions that the controller uses.

mod error;
mod files;
mod flags;
mod image;
mod injection;
mod one_of;
mod output;
mod policies;
mod profile;
mod quote;
mod settings;
mod templates;

#[cfg(test)]
mod tests;

use std::path::PathBuf;

pub use self::error::Error;
pub use self::flags::Flags;
pub use self::one_of::one_of;
pub use self::policies::ApiVersion;
pub use self::profile::{Mode, Profile};

use self::error::usage;
use self::settings::Settings;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Output {
    Text(String),
    Files(Vec<PathBuf>),
}

/// Generates what `flags` ask for.
///
/// # Errors
/// Nothing was written, unless the error is [`Error::Write`].
pub fn generate(flags: &Flags) -> Result<Output, Error> {
    match (flags.profile, &flags.output_dir) {
        (Some(profile), None) => output::printed(&Settings::read(profile, flags)?).map(Output::Text),
        (Some(profile), Some(directory)) => {
            let files = output::one_profile(&Settings::read(profile, flags)?)?;
            files::write_all(directory, &files).map(Output::Files)
        }
        (None, Some(directory)) => {
            // No other flag applies to all profiles.
            let allowed =
                Flags { output_dir: Some(directory.clone()), images: flags.images.clone(), ..Flags::default() };
            if *flags != allowed {
                return usage("without a PROFILE, only --output-dir and --image can be used: name a PROFILE");
            }

            let files = output::all_profiles(&image::parse_flags(&flags.images)?)?;
            files::write_all(directory, &files).map(Output::Files)
        }
        (None, None) => {
            let names = Profile::ALL.map(|(name, _)| name).join(", ");
            usage(format!("name the profile to print: {names}; or use --output-dir to write all of them"))
        }
    }
}
