//! Generates the manifests that install the controller: `kubernetes-vault manifests`, and most of `deploy/`.
//!
//! The output depends only on the flags. It never contains a secret, and grants only rights that the controller uses.

mod access;
mod availability;
mod bindings;
mod builders;
mod case;
mod configuration;
mod controller;
mod document;
mod error;
mod files;
mod flags;
mod go_version;
mod kustomize;
mod monitoring;
mod network;
mod objects;
mod one_of;
mod sample;
mod settings;
mod yaml;

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

pub use self::case::{Case, Mode};
pub use self::error::Error;
pub use self::flags::Flags;
pub use self::one_of::one_of;

use self::kustomize::File;
use self::objects::all;
use self::settings::{NAME, Settings};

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
    match (flags.case, &flags.output_dir) {
        (Some(case), None) => {
            let settings = Settings::read(case, flags)?;
            Ok(Output::Text(document::join(&all(&settings))))
        }
        (Some(case), Some(folder)) => {
            let settings = Settings::read(case, flags)?;
            let mut files = kustomize::folder(&settings, &settings.namespace);
            if case.has_base() {
                files.extend(kustomize::base_folder(&settings.namespace));
            }
            files::write_all(folder, &files).map(Output::Files)
        }
        (None, Some(folder)) => files::write_all(folder, &documented(flags, folder)?).map(Output::Files),
        (None, None) => {
            let names: Vec<&str> = Case::ALL.iter().map(|(name, _)| *name).collect();
            Err(Error::Usage(format!(
                "name what to print: {}; or use --output-dir to write all of them",
                names.join(", ")
            )))
        }
    }
}

/// All cases with their default settings. Other flags would not fit all of them, so they are rejected.
fn documented(flags: &Flags, folder: &Path) -> Result<Vec<File>, Error> {
    let plain = Flags { output_dir: Some(folder.to_owned()), images: flags.images.clone(), ..Flags::default() };
    if *flags != plain {
        return Err(Error::Usage("without a CASE, only --output-dir and --image can be used: name a CASE".to_owned()));
    }
    let images = settings::images(&flags.images)?;
    let settings = |case, mode| Settings::documented(case, mode, images.clone());
    let mut files = kustomize::base_folder(NAME);
    for (_, case) in Case::ALL {
        let modes: &[_] = if case == Case::SampleApp { &Mode::ALL } else { &Mode::ALL[..1] };
        for &(_, mode) in modes {
            files.extend(kustomize::folder(&settings(case, mode), NAME));
        }
    }
    let mut secured = settings(Case::Monitoring, Mode::default());
    secured.tls_secret = Some(monitoring::SCRAPER_SECRET.to_owned());
    files.extend(kustomize::secured_monitoring_folder(&secured));
    Ok(files)
}
