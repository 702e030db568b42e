//! Whether the process at a pod's address has proven that it is this pod. Its proof is a service account token that is
//! bound to the pod.

use std::sync::Arc;

use super::ids::PodRef;
use super::problem::Problem;

/// What the other side of a connection has shown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proof {
    /// It does not authenticate.
    None,
    Valid(ProvenPod),
    Invalid(TokenError),
}

/// The pod that a valid token names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProvenPod {
    pub pod: PodRef,
    pub service_account: Arc<str>,
}

/// Why a token was not accepted. Contains no part of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// Or not valid yet.
    Expired,
    /// With the right audience.
    Audience(Arc<str>),
    /// A published key has the token's key id, and did not sign it.
    Signature,
    /// A TokenReview has rejected it, for this reason.
    Rejected(Arc<str>),
    /// No token, or one that is not bound to a pod.
    Unreadable,
    /// The published keys cannot decide, and there is no TokenReview. Unlike a wrong token, this counts as no proof.
    Unverifiable(Problem),
}

/// Why the controller sends nothing over a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProofError {
    NotProven(Problem),
    AnotherPod(PodRef),
}

impl Proof {
    /// Whether the controller may push the `secret_id` of `pod`. `required`: its binding or its spec requires a proof.
    pub fn check(&self, pod: &PodRef, service_account: &str, required: bool) -> Result<(), ProofError> {
        match self {
            Self::Valid(shown) if shown.pod == *pod && *shown.service_account == *service_account => Ok(()),
            Self::Valid(shown) => Err(ProofError::AnotherPod(shown.pod.clone())),
            Self::None | Self::Invalid(TokenError::Unverifiable(_)) if !required => Ok(()),
            Self::None => Err(ProofError::NotProven(Problem::new(
                "its binding or its identity volume requires a token, and the init container presents none",
                "mount the volume of docs/other-installations.md#manual-injection in the init container, and use its current image",
            ))),
            Self::Invalid(error) => Err(ProofError::NotProven(error.problem())),
        }
    }

    pub fn is_valid(&self) -> bool {
        matches!(self, Self::Valid(_))
    }

    /// A label for metrics.
    pub fn label(&self, pod: &PodRef) -> &'static str {
        match self {
            Self::None => "none",
            Self::Valid(shown) if shown.pod == *pod => "ok",
            Self::Valid(_) => "another_pod",
            Self::Invalid(TokenError::Expired) => "expired",
            Self::Invalid(TokenError::Audience(_)) => "audience",
            Self::Invalid(TokenError::Signature | TokenError::Rejected(_)) => "signature",
            Self::Invalid(TokenError::Unreadable) => "unreadable",
            Self::Invalid(TokenError::Unverifiable(_)) => "no_keys",
        }
    }
}

impl TokenError {
    pub fn problem(&self) -> Problem {
        const MOUNT: &str = "mount a projected serviceAccountToken, as in docs/other-installations.md#manual-injection";

        match self {
            Self::Expired => Problem::new(
                "its token has expired, or is not valid yet",
                "compare the clocks of the API server and the controller, and check that the kubelet renews the token",
            ),
            Self::Audience(expected) => Problem::new(
                "its token is for another audience",
                format!("set the audience of the serviceAccountToken to {expected}"),
            ),
            Self::Signature => Problem::new("its token is not signed by this cluster's API server", MOUNT),
            Self::Rejected(reason) => Problem::new(
                format!(
                    "its token is not signed by this cluster's API server, or is no longer valid (TokenReview: {reason})"
                ),
                format!("{MOUNT}, and check that the pod's ServiceAccount was not deleted"),
            ),
            Self::Unreadable => Problem::new("its token is not the service account token of a pod", MOUNT),
            Self::Unverifiable(why) => why.within("the controller cannot verify the token: "),
        }
    }
}
