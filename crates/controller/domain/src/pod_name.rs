//! A pod's name as users write it: `NAMESPACE/NAME`.
//!
//! A name that parses is safe in a path and in a selector of the API server.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Longest name of a pod: a DNS subdomain.
const MAX_NAME_BYTES: usize = 253;

/// Longest name of a namespace: a DNS label.
const MAX_NAMESPACE_BYTES: usize = 63;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct PodName {
    namespace: String,
    name: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPodName {
    #[error("a pod is named NAMESPACE/NAME, such as default/web-0; the namespace is missing")]
    NoNamespace,
    #[error("a pod is named NAMESPACE/NAME: lower-case letters, digits, hyphens, and periods in the name")]
    Characters,
}

impl PodName {
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn name(&self) -> &str {
        &self.name
    }
}

pub fn is_namespace(text: &str) -> bool {
    (1..=MAX_NAMESPACE_BYTES).contains(&text.len()) && text.chars().all(is_plain)
}

/// Parses the value of a command-line option.
pub fn parse_namespace(text: &str) -> Result<String, &'static str> {
    is_namespace(text).then(|| text.to_owned()).ok_or("a namespace has up to 63 lower-case letters, digits and hyphens")
}

fn is_plain(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-'
}

impl FromStr for PodName {
    type Err = InvalidPodName;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (namespace, name) = text.split_once('/').ok_or(InvalidPodName::NoNamespace)?;
        let is_name = (1..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(|c| is_plain(c) || c == '.');
        // A segment `..` would lead to another path of the API server.
        if !is_namespace(namespace) || !is_name || name.split('.').any(str::is_empty) {
            return Err(InvalidPodName::Characters);
        }

        Ok(Self { namespace: namespace.to_owned(), name: name.to_owned() })
    }
}

impl TryFrom<String> for PodName {
    type Error = InvalidPodName;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<PodName> for String {
    fn from(name: PodName) -> Self {
        name.to_string()
    }
}

impl fmt::Display for PodName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_name_is_kept_as_written() {
        for good in ["default/web-0", "a/b", "team-1/web.example.com", "kube-system/x-7d9c5b7f4-x2k8p"] {
            let name: PodName = good.parse().unwrap();
            assert_eq!(name.to_string(), good);
            assert_eq!(serde_json::from_str::<PodName>(&serde_json::to_string(&name).unwrap()).unwrap(), name);
        }
    }

    #[test]
    fn a_name_cannot_change_a_path_or_a_selector() {
        assert_eq!("web-0".parse::<PodName>(), Err(InvalidPodName::NoNamespace));

        let long = format!("default/{}", "x".repeat(254));
        for bad in
            ["/web", "default/", "a/b/c", "../x", "a/..", "a/b,c", "a/b=c", "A/b", "a/B", "a/b c", "a/b\n", &long]
        {
            assert_eq!(bad.parse::<PodName>(), Err(InvalidPodName::Characters), "{bad:?}");
            assert!(serde_json::from_value::<PodName>(bad.into()).is_err());
        }
    }
}
