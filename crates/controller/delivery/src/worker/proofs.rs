//! Checks what a pod has shown on its connection, and reports the result.

use super::job::{Job, Progress};
use crate::context::Context;
use crate::ports::Incident;
use domain::announcement::Announcement;
use domain::proof::{Proof, ProofError};

pub(super) fn check(
    ctx: &Context,
    job: &Job,
    progress: &mut Progress,
    proof: &Proof,
    required: bool,
) -> Result<(), ProofError> {
    let pod = &job.pod;
    let announce = |what| ctx.announce(pod, what);
    ctx.ports.metrics.proof_checked(proof.label(pod));

    let Err(error) = proof.check(pod, &job.service_account, required) else {
        if let Proof::Invalid(error) = proof {
            tracing::warn!("the pod is served without a proof: {}", error.problem());
        }
        if job.host_network && !proof.is_valid() {
            announce(Announcement::HostNetwork);
        }

        return Ok(());
    };

    match &error {
        ProofError::NotProven(cause) => {
            tracing::warn!("the pod has not proven its identity: {cause}");
            announce(Announcement::NotProven(cause.clone()));
        }
        // Pods in their node's network share one address, so this is no attack.
        ProofError::AnotherPod(_) if job.host_network => announce(Announcement::HostNetwork),
        ProofError::AnotherPod(other) if progress.wrong_pod => {
            tracing::error!(%other, other.uid = %other.uid,
                "SECURITY: the process at this pod's address shows the token of another pod");
            ctx.ports.metrics.record_incident(Incident::PodImpostor, 1);
            announce(Announcement::Impostor);
        }
        // Usually the address was reused, and the status is behind. The pod is read again before the next attempt.
        ProofError::AnotherPod(_) => {}
    }

    progress.wrong_pod = matches!(error, ProofError::AnotherPod(_));
    progress.attempt_failures += 1;
    Err(error)
}
