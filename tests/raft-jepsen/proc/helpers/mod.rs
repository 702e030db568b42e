//! What the parts share: pods, faults and checks. There are no cases here.

pub(crate) mod applications;
pub(crate) mod load;
pub(crate) mod logs;
pub(crate) mod machine;
pub(crate) mod nemesis;
pub(crate) mod oracle;
pub(crate) mod pods;

/// The number in an environment variable.
pub(crate) fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}
