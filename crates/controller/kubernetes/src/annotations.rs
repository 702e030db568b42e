//! Finds the controller's annotations, and misspelt variants of them.
//!
//! All other annotations are skipped while parsing and never allocated: a pod may have 256 KiB of them.

use std::fmt;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};

use domain::label::{LITERAL_ENV_ANNOTATION, POLICY_ANNOTATIONS, REFRESH_ANNOTATION, UNRESOLVED_ANNOTATION};
use domain::pod::{CONTAINER_ANNOTATION, LOGIN_ANNOTATION, Misspelt, ROLE_ANNOTATION};

/// Longer than any name of an AppRole (512 bytes) or a container (63). Each pending pod may have 256 KiB of
/// annotations.
pub(super) const MAX_NAME_BYTES: usize = 1024;

/// The values as written.
#[derive(Debug, Default)]
pub(super) struct Annotations {
    pub(super) role: Option<Arc<str>>,
    pub(super) container: Option<Arc<str>>,
    pub(super) login_container: Option<Arc<str>>,
    pub(super) misspelt: Option<Box<Misspelt>>,
    /// One of them has an effect only with the label.
    pub(super) needs_label: bool,
    pub(super) ignores_references: bool,
    pub(super) has_literal_env: bool,
}

impl<'de> Deserialize<'de> for Annotations {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(AnnotationsVisitor)
    }
}

struct AnnotationsVisitor;

impl<'de> Visitor<'de> for AnnotationsVisitor {
    type Value = Annotations;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("annotations")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Annotations, A::Error> {
        let mut all = Annotations::default();
        while let Some(name) = map.next_key::<AnnotationName>()? {
            match name {
                AnnotationName::Role => all.role = map.next_value()?,
                AnnotationName::Container => all.container = map.next_value()?,
                AnnotationName::LoginContainer => all.login_container = map.next_value()?,
                AnnotationName::Unresolved => {
                    all.ignores_references = map.next_value::<Option<String>>()?.as_deref() == Some("ignore");
                }
                AnnotationName::LiteralEnv => {
                    all.has_literal_env = map.next_value::<Option<String>>()?.as_deref() == Some("true");
                }
                other => {
                    map.next_value::<IgnoredAny>()?;
                    match other {
                        AnnotationName::OfPolicy => all.needs_label = true,
                        AnnotationName::MisspeltRole(name) => all.misspelt.get_or_insert_default().role = Some(name),
                        AnnotationName::MisspeltContainer(name) => {
                            all.misspelt.get_or_insert_default().container = Some(name);
                        }
                        _ => {}
                    }
                }
            }
        }

        Ok(all)
    }
}

#[derive(Debug, PartialEq, Eq)]
enum AnnotationName {
    Role,
    Container,
    LoginContainer,
    Unresolved,
    LiteralEnv,
    OfPolicy,
    MisspeltRole(Arc<str>),
    MisspeltContainer(Arc<str>),
    Other,
}

impl<'de> Deserialize<'de> for AnnotationName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NameVisitor;
        impl Visitor<'_> for NameVisitor {
            type Value = AnnotationName;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the name of an annotation")
            }

            fn visit_str<E>(self, name: &str) -> Result<AnnotationName, E> {
                Ok(AnnotationName::of(name))
            }
        }
        deserializer.deserialize_str(NameVisitor)
    }
}

impl AnnotationName {
    fn of(name: &str) -> Self {
        match name {
            ROLE_ANNOTATION => return Self::Role,
            CONTAINER_ANNOTATION => return Self::Container,
            LOGIN_ANNOTATION => return Self::LoginContainer,
            UNRESOLVED_ANNOTATION => return Self::Unresolved,
            LITERAL_ENV_ANNOTATION => return Self::LiteralEnv,
            // After a leak, a user may annotate all pods, also those without secrets.
            REFRESH_ANNOTATION => return Self::Other,
            _ if POLICY_ANNOTATIONS.contains(&name) => return Self::OfPolicy,
            _ => {}
        }

        let lower = name.to_ascii_lowercase();
        // A cheap filter for the annotations of all pods: both words are hardly ever misspelt at once.
        if name.len() > MAX_NAME_BYTES || !(lower.contains("boostport") || lower.contains("vault")) {
            return Self::Other;
        }

        let distance = |annotation: &str| strsim::osa_distance(&lower, annotation);
        let to_role = distance(ROLE_ANNOTATION);
        let to_container = distance(CONTAINER_ANNOTATION);

        let may_be = |annotation: &str, distance: usize| {
            distance <= MAX_TYPOS
                || lower.starts_with(PREFIX)
                || lower.rsplit('/').next() == annotation.rsplit('/').next()
        };
        if to_role <= to_container && may_be(ROLE_ANNOTATION, to_role) {
            Self::MisspeltRole(name.into())
        } else if may_be(CONTAINER_ANNOTATION, to_container) {
            Self::MisspeltContainer(name.into())
        } else {
            Self::Other
        }
    }
}

pub(super) fn is_ours_or_misspelt(name: &str) -> bool {
    use AnnotationName::{Container, MisspeltContainer, MisspeltRole, Role};
    matches!(AnnotationName::of(name), Role | Container | MisspeltRole(_) | MisspeltContainer(_))
}

/// Only the annotations of kubernetes-vault have this prefix.
const PREFIX: &str = "pod.boostport.com/";

/// Small enough not to match other tools' annotations, such as `vault.security.banzaicloud.io/vault-role`.
const MAX_TYPOS: usize = 3;

#[cfg(test)]
mod tests {
    use super::*;

    fn like(name: &str) -> Option<&'static str> {
        match AnnotationName::of(name) {
            AnnotationName::Role | AnnotationName::Container | AnnotationName::LoginContainer => Some("exact"),
            AnnotationName::MisspeltRole(_) => Some("role"),
            AnnotationName::MisspeltContainer(_) => Some("container"),
            AnnotationName::Unresolved
            | AnnotationName::LiteralEnv
            | AnnotationName::OfPolicy
            | AnnotationName::Other => None,
        }
    }

    #[test]
    fn a_misspelt_annotation_is_recognised() {
        for (name, expected) in [
            (ROLE_ANNOTATION, Some("exact")),
            (CONTAINER_ANNOTATION, Some("exact")),
            ("pod.boostport.com/vault-aprole", Some("role")),
            ("pod.boostport.com/Vault-AppRole", Some("role")),
            ("pod.boostport.com/approle", Some("role")),
            ("pods.boostport.com/vault-approle", Some("role")),
            ("vault-approle", Some("role")),
            ("pod.boostprt.com/vault-init-container", Some("container")),
            ("pod.boostport.com/vault-initcontainer", Some("container")),
            ("vault.security.banzaicloud.io/vault-role", None),
            ("vault.hashicorp.com/agent-inject-containers", None),
            ("kubectl.kubernetes.io/last-applied-configuration", None),
            ("", None),
        ] {
            assert_eq!(like(name), expected, "{name}");
        }

        assert!(POLICY_ANNOTATIONS.iter().all(|name| like(name).is_none()));
        assert_eq!(like(&format!("{PREFIX}{}", "x".repeat(MAX_NAME_BYTES))), None);
    }
}
