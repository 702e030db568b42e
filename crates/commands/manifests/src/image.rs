//! The images of the manifests, and the flag `--image` that overrides them.

use std::collections::BTreeMap;

use super::error::{Error, usage};
use super::profile::{Profile, name_of};

/// The references that `--image` has set.
pub(super) type Images = BTreeMap<Image, String>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Image {
    Controller,
    Init,
    SampleApp,
}

impl Image {
    pub(super) const ALL: [(&str, Self); 3] =
        [("controller", Self::Controller), ("init", Self::Init), ("sample-app", Self::SampleApp)];

    pub(super) fn name(self) -> &'static str {
        name_of(self, &Self::ALL)
    }

    /// The default is an image that was built locally. A node that lacks it asks no registry, because `localhost` is
    /// the node itself.
    pub(super) fn reference(self, overrides: &Images) -> String {
        let default = || format!("localhost/kubernetes-vault/{}:{}", self.name(), env!("CARGO_PKG_VERSION"));
        overrides.get(&self).cloned().unwrap_or_else(default)
    }

    pub(super) fn is_used_by(self, profile: Profile) -> bool {
        if self == Self::Controller { profile.has_controller() } else { profile == Profile::SampleApp }
    }
}

pub(super) fn parse_flags(given: &[String]) -> Result<Images, Error> {
    let mut images = BTreeMap::new();
    for text in given {
        let Some((name, reference)) = text.split_once('=') else {
            return usage(format!(
                "--image {text}: give NAME=IMAGE, such as controller=registry.example/controller:1.0"
            ));
        };

        let Some((_, image)) = Image::ALL.into_iter().find(|(known, _)| *known == name) else {
            return usage(format!(
                "--image {text}: there is no image {name:?}; choose from controller, init and sample-app"
            ));
        };

        check_reference(name, reference)?;
        if images.insert(image, reference.to_owned()).is_some() {
            return usage(format!("--image {name}=... is given twice; give it once"));
        }
    }

    Ok(images)
}

fn check_reference(name: &str, reference: &str) -> Result<(), Error> {
    let (rest, digest) = match reference.split_once('@') {
        Some((rest, digest)) => (rest, Some(digest)),
        None => (reference, None),
    };
    if let Some(digest) = digest {
        let is_hex =
            |hex: &str| hex.len() == 64 && hex.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b));
        if !digest.strip_prefix("sha256:").is_some_and(is_hex) {
            return usage(format!(
                "--image {name}={reference}: a digest is \"sha256:\" and 64 hexadecimal digits; give that, or a tag"
            ));
        }
    }

    let (path, tag) = match rest.rsplit_once(':') {
        // After the colon of a registry's port there is a slash.
        Some((path, tag)) if !tag.contains('/') => (path, Some(tag)),
        _ => (rest, None),
    };

    let word = |text: &str, more: &str| {
        let fits = |c: char| c.is_ascii_alphanumeric() || more.contains(c);
        text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_') && text.chars().all(fits)
    };

    let fits = path.split('/').all(|part| word(part, ".-_:")) && tag.is_none_or(|tag| word(tag, ".-_"));
    if !fits {
        return usage(format!(
            "--image {name}={reference}: that is not a valid image; give one such as registry.example/{name}:1.0"
        ));
    }

    if digest.is_none() && tag.is_none_or(|tag| tag == "latest") {
        // Nodes would keep different images under that name.
        return usage(format!(
            "--image {name}={reference}: name a version, by a tag other than \"latest\" or by digest, so that all nodes run the same image"
        ));
    }

    Ok(())
}
