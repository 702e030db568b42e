//! Ids and names as newtypes, so that the compiler tells a pod's uid from a container's id. None of them is secret.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(Arc<str>);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.into())
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

text_id! {
    /// `metadata.uid` of a pod: never reused, unlike its name and its address.
    PodUid
}
text_id! {
    /// `containerID` of one start of a container, runtime prefix included.
    ContainerId
}
text_id! {
    /// One attempt to deliver one `secret_id`. Random, so that two leaders never use the same id.
    AttemptId
}

/// A pod's name, and the uid that tells it from a later pod of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PodRef {
    pub namespace: Arc<str>,
    pub name: Arc<str>,
    pub uid: PodUid,
}

impl fmt::Display for PodRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// One start of one init container of one pod. Each gets one `secret_id`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InstanceKey {
    pub pod: PodUid,
    pub container: Arc<str>,
    pub container_id: ContainerId,
    /// Counts how often the delivery was reopened.
    pub generation: u32,
}

/// Vault itself limits an AppRole name only by its storage. A longer name is a mistake or an attack.
pub const MAX_ROLE_NAME_BYTES: usize = 512;

/// The name of an AppRole, in Vault's grammar: letters, digits, underscores, and inside the name hyphens and periods.
/// (Vault's documentation also allows spaces, but its paths do not.)
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RoleName(Arc<str>);

impl RoleName {
    /// # Errors
    /// What is wrong with `text`, worded for an Event on the pod.
    pub fn parse(text: &str) -> Result<Self, InvalidRoleName> {
        if text.is_empty() {
            return Err(InvalidRoleName::Empty);
        }
        if text.len() > MAX_ROLE_NAME_BYTES {
            return Err(InvalidRoleName::TooLong);
        }

        let is_end = |c: char| c.is_ascii_alphanumeric() || c == '_';
        if let Some(bad) = text.chars().find(|&c| !is_end(c) && !matches!(c, '-' | '.')) {
            return Err(InvalidRoleName::Character(bad));
        }
        if !text.starts_with(is_end) || !text.ends_with(is_end) {
            return Err(InvalidRoleName::End);
        }

        Ok(Self(text.into()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for RoleName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum InvalidRoleName {
    #[error("it is empty")]
    Empty,
    #[error("it has more than {MAX_ROLE_NAME_BYTES} bytes")]
    TooLong,
    #[error("it must start and end with a letter, a digit or an underscore")]
    End,
    #[error("it has the character {0:?}; letters, digits, hyphen, underscore and period are accepted")]
    Character(char),
}

/// A Raft term: it has one leader at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Term(pub u64);

/// Random at each start of the process, to tell a restarted leader from the process before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct BootId(pub u64);

/// A member of the cluster. The id is random and is stored with the Raft log. A node that lost its storage gets a new
/// id, because Raft must not take it for the node that has voted before.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u64);

impl From<u64> for NodeId {
    fn from(id: u64) -> Self {
        Self(id)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// openraft prints ids with `Debug` in its errors, and a search of the log must find them.
impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Random, drawn when the cluster is initialised: it tells apart two clusters behind one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClusterId(pub u64);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// How often the cluster was re-formed after it had lost its quorum. Replicas reject frames of an earlier epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch(pub u64);

/// Milliseconds since the Unix epoch, by the leader's clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// The time since `earlier`; zero if the clock ran backwards.
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    #[must_use]
    pub fn plus(self, by: Duration) -> Self {
        let millis = u64::try_from(by.as_millis()).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(millis))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_role_name_is_refused() {
        for bad in ["", "..", ".", "../admin", "a/b", "a%2fb", "a\nb", "rôle", "a\0b", "a?b", "a#b", "a b"] {
            assert!(RoleName::parse(bad).is_err(), "{bad:?}");
        }

        for bad in ["-a", "a-", ".a", "a.", "...", "-"] {
            assert_eq!(RoleName::parse(bad), Err(InvalidRoleName::End), "{bad:?}");
        }

        assert_eq!(RoleName::parse(&"a".repeat(10_000)), Err(InvalidRoleName::TooLong));
    }

    #[test]
    fn a_valid_role_name_is_kept_as_written() {
        for good in ["sample-app", "SampleApp", "a.b_c-9", "_a_", "a..b", "7"] {
            assert_eq!(RoleName::parse(good).unwrap().as_str(), good);
        }
    }

    #[test]
    fn a_node_id_has_one_form() {
        assert_eq!(format!("{0} {0:?}", NodeId(255)), "00000000000000ff 00000000000000ff");
    }

    #[test]
    fn a_clock_that_runs_backwards_gives_zero() {
        assert_eq!(Timestamp(5).since(Timestamp(9)), Duration::ZERO);
        assert_eq!(Timestamp(9).since(Timestamp(5)), Duration::from_millis(4));
    }
}
