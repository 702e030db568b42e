//! Everything that talks to the Kubernetes API server: the pod watch, the controller's peers, Events, what
//! authentication needs, and their client.
//!
//! Other packages see pods as [`domain::pod::Pod`], so that `kube` and `k8s-openapi` stay in this one. Only pods that
//! are starting are kept in memory ([`standby`]). Pods are never polled, and each retry waits.

pub mod access;
mod annotations;
pub mod ca;
pub mod client;
pub mod events;
#[cfg(test)]
mod fuzz;
pub mod health;
pub mod kubelets;
pub mod label;
pub mod namespaces;
pub mod not_injected;
mod pages;
pub mod peers;
mod pod_secrets;
pub mod pod_specs;
pub mod pod_tokens;
mod slim_pod;
pub mod standby;
pub mod unserved;
pub mod watch;
pub mod workloads;

#[cfg(test)]
mod test_support {
    pub(crate) mod fake_api;
}

/// Selects the pods that run or may run later.
const NOT_ENDED: &str = "status.phase!=Succeeded,status.phase!=Failed";

/// Truncates `text` to at most `limit` bytes without splitting a character.
fn truncate(text: &str, limit: usize) -> &str {
    &text[..text.floor_char_boundary(limit)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncation_never_splits_a_character() {
        assert_eq!(truncate("añb", 2), "a");
        assert_eq!(truncate("añb", 3), "añ");
        assert_eq!(truncate("ab", 9), "ab");
    }
}
