//! Sets the annotation `vault-refresh`, and tests the admission policy that limits the watcher to it.

use http::{Method, StatusCode};
use references::pod::PREFIX;
use serde_json::json;
use verdicts::Pod;

use super::{Cluster, ONE_POD_LIMIT, refusal};
use crate::request::{self, Limits};

/// This is little for an API server, and hides the time of its webhooks.
pub const PATCHES_AT_ONCE: usize = 8;

/// Flux removes the fields of managers whose names start with `kubectl`, and keeps this one's.
const MANAGER: &str = "kubernetes-vault";

/// Each message of the chart's policy has these words.
const POLICY_MESSAGE: &str = "kubernetes-vault may change only";

/// Our policy accepts only UTC. Another policy has no reason to refuse this, and to accept the real patch.
const FORBIDDEN_VALUE: &str = "2000-01-01T00:00:00+01:00";

/// A StatefulSet uses a name again, so only the UID identifies a pod.
#[derive(Clone)]
pub struct PodReference {
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

#[derive(Debug, thiserror::Error)]
pub enum PatchError {
    #[error("the pod is gone")]
    Gone,
    #[error("no admission policy limits the watcher to this annotation. The chart installs one with watcher.refresh")]
    NoPolicy,
    #[error("{0}")]
    Refused(String),
}

impl PodReference {
    pub fn of(pod: &Pod) -> Self {
        Self { namespace: pod.name.namespace.clone(), name: pod.name.name.clone(), uid: pod.uid.clone() }
    }
}

impl Cluster {
    pub async fn set_refresh(&self, pod: &PodReference, value: &str) -> Result<(), PatchError> {
        self.patch(pod, value, "").await
    }

    /// Reading the policy would not show that it is active, or that it matches this user. So this is a dry run.
    pub async fn check_policy(&self, pod: &PodReference) -> Result<(), PatchError> {
        match self.patch(pod, FORBIDDEN_VALUE, "&dryRun=All").await {
            Ok(()) => Err(PatchError::NoPolicy),
            Err(PatchError::Refused(message)) if message.contains(POLICY_MESSAGE) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn patch(&self, pod: &PodReference, value: &str, options: &str) -> Result<(), PatchError> {
        let path = format!("/api/v1/namespaces/{}/pods/{}?fieldManager={MANAGER}{options}", pod.namespace, pod.name);
        let patch = json!({"metadata": {"uid": pod.uid, "annotations": {format!("{PREFIX}refresh"): value}}});
        let patch = patch.to_string();

        let start = async || self.start(Method::PATCH, &path, &patch).await;
        let reply = request::send(Limits::time(ONE_POD_LIMIT), start).await;
        let reply = reply.map_err(|error| PatchError::Refused(error.to_string()))?;
        if reply.status.is_success() {
            return Ok(());
        }

        let message = refusal(&reply);
        let is_other_pod = message.contains("metadata.uid") || message.contains("UID in precondition");
        if reply.status == StatusCode::NOT_FOUND || is_other_pod {
            return Err(PatchError::Gone);
        }

        Err(PatchError::Refused(message))
    }
}
