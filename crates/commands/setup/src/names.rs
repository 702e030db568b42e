//! The names and paths that go into policies and requests. None can have a quote, a wildcard or a template.

use std::borrow::Borrow;
use std::fmt;
use std::ops::Deref;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const NAME_BYTES_MAX: usize = 63;
const ACCOUNT_BYTES_MAX: usize = 253;
/// A label's value has 63 characters, and that of a team's previews is `TEAM--previews`.
const TEAM_BYTES_MAX: usize = 53;

/// Declares a string that `$is_valid` has accepted.
macro_rules! checked_text {
    ($(#[$doc:meta])* $name:ident, $is_valid:expr, $rule:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
        pub(crate) struct $name(String);

        impl FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                if $is_valid(text) { Ok(Self(text.to_owned())) } else { Err(format!("{text:?} is not {}", $rule)) }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
            }
        }

        impl Deref for $name {
            type Target = str;

            fn deref(&self) -> &str {
                &self.0
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(&self.0)
            }
        }
    };
}

checked_text!(
    /// Without periods and capitals, no two applications have the same AppRole: Vault ignores the letter case of its name.
    Name,
    is_name,
    "a Kubernetes name: at most 63 of a to z, 0 to 9 and '-', with a letter or digit first and last"
);

checked_text!(
    Account,
    |text: &str| text.len() <= ACCOUNT_BYTES_MAX && text.split('.').all(is_label),
    "the name of a service account: a to z, 0 to 9, '-' and '.', with a letter or digit first and last"
);

checked_text!(
    /// Two hyphens separate the team from a preview's name. `data` is part of the API of KV version 2.
    TeamName,
    |text: &str| {
        let is_reserved = text == "data" || text.starts_with("kube-");
        is_name(text) && text.len() <= TEAM_BYTES_MAX && !text.contains("--") && !is_reserved
    },
    "a team's name: a Kubernetes name of at most 53 characters, without two hyphens in a row, and neither data nor kube-*"
);

checked_text!(Path, is_path, "a path such as team/name, with only letters, digits, '-', '_' and '.' in each part");

checked_text!(
    ReadPath,
    |text: &str| is_path(text.strip_suffix("/*").unwrap_or(text)),
    "a path such as secret/shared/*, with only letters, digits, '-', '_' and '.' in each part, apart from a final /*"
);

checked_text!(
    IssuePath,
    |text: &str| is_path(text) && text.rsplit_once('/').is_some_and(|(start, _)| start.ends_with("/issue")),
    "MOUNT/issue/ROLE, such as pki/issue/shop"
);

checked_text!(
    GroupPrefix,
    |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.:/@#-".contains(&byte)),
    "the prefix of a group, with only letters, digits and _.:/@#-"
);

fn is_label(text: &str) -> bool {
    let has_only_allowed = text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));

    has_only_allowed && !text.is_empty() && !text.starts_with('-') && !text.ends_with('-')
}

fn is_name(text: &str) -> bool {
    text.len() <= NAME_BYTES_MAX && is_label(text)
}

fn is_path(text: &str) -> bool {
    let has_only_allowed = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_./-".contains(&byte));

    has_only_allowed && !text.starts_with('-') && text.split('/').all(|part| !["", ".", ".."].contains(&part))
}

/// Splits the name of an application's AppRole into its namespace and its own name.
pub(crate) fn split_application(approle: &str) -> Option<(Name, Name)> {
    let (namespace, name) = approle.split_once('.')?;

    Some((namespace.parse().ok()?, name.parse().ok()?))
}
