//! Conclusions that depend on a pod's other containers and on its volumes.

use super::{Conclusion, Facts, Found};
use crate::ca_configmap::FailureKind;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spec {
    pub keep: Option<Keep>,
    /// The pod cannot start without the ConfigMap with the controller's CAs.
    pub mounts_ca: bool,
}

/// A pod's sidecar `keep`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keep {
    pub container: String,
    /// It has exited with an error, or has not been ready for a while.
    pub fails: bool,
}

/// A more exact conclusion than `general`, if there is one.
pub(super) fn conclude(facts: &Facts<'_>, general: &Conclusion) -> Option<Conclusion> {
    match general {
        Conclusion::InitWaiting if facts.spec.mounts_ca => {
            // After a conflict the ConfigMap exists, so the pod can start.
            let failure = facts.ca_failure.as_ref().filter(|failure| failure.kind != FailureKind::Conflict)?;
            Some(Conclusion::CaConfigMapNotWritten(failure.problem.clone()))
        }
        Conclusion::Delivered(_) if matches!(facts.found, Found::Pod(pod) if !pod.phase.is_final()) => {
            let keep = facts.spec.keep.as_ref()?;
            if keep.fails {
                return Some(Conclusion::KeepFails(keep.container.clone(), facts.accepts_calls));
            }
            (!facts.accepts_calls).then_some(Conclusion::DeliveredWithoutCalls)
        }
        _ => None,
    }
}
