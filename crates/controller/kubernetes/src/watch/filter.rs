//! Which namespaces are watched.

use std::fmt;
use std::sync::Arc;

#[derive(Clone)]
pub enum NamespaceFilter {
    /// Only the pods of this namespace are requested. The name has to be in lower case.
    One(Arc<str>),
    /// The pods of all namespaces are requested, and the others are dropped here.
    Matching(Arc<dyn Fn(&str) -> bool + Send + Sync>),
}

impl NamespaceFilter {
    pub(crate) fn takes(&self, namespace: &str) -> bool {
        match self {
            Self::One(only) => **only == *namespace,
            Self::Matching(matches) => matches(namespace),
        }
    }

    pub(crate) fn scope(&self) -> Option<&str> {
        match self {
            Self::One(only) => Some(only),
            Self::Matching(_) => None,
        }
    }
}

impl fmt::Debug for NamespaceFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::One(only) => f.debug_tuple("One").field(only).finish(),
            Self::Matching(_) => f.write_str("Matching(..)"),
        }
    }
}
