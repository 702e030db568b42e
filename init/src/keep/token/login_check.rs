//! OpenBao's Kubernetes auth checks the service account token of the login again at each renewal. Its 403 for that must
//! not count as a missing permission.

use std::time::Duration;

use super::schedule::Answer;
use crate::vault::VaultError;

/// Each has words of OpenBao's error, their meaning, and the remedy.
const ERRORS: [(&str, Answer, &str); 3] = [
    (
        "invalid expiration time (exp) claim",
        Answer::Refused,
        "The service account token of its login has expired, so the pod logs in again, and replaces its dynamic \
         credentials. Set the chart's serviceAccountLogin.method to kubernetes. With Kustomize or manual injection, raise \
         expirationSeconds. The API server may limit that time with --service-account-max-token-expiration.",
    ),
    (
        "failed to validate token and secret still exist",
        Answer::Failed { retry_after: Duration::ZERO },
        "OpenBao's TokenReview for this pod has failed. Check that it reaches the API server, and that the pod's service \
         account exists. Trying again.",
    ),
    (
        "failed to fetch jwt during renewal",
        Answer::Refused,
        "The token is older than the upgrade of OpenBao, so the pod logs in again, and replaces its dynamic credentials.",
    ),
];

pub(super) fn of(error: &VaultError) -> Option<(Answer, &'static str)> {
    let (_, answer, remedy) = ERRORS.iter().find(|(words, ..)| error.contains(&[words]))?;

    Some((*answer, remedy))
}
