//! What a token says about itself. None of it is true before a key or a TokenReview has verified the token.

use std::sync::Arc;

use jsonwebtoken::dangerous::insecure_decode_claims;
use serde::Deserialize;

use domain::ids::{PodRef, PodUid};
use domain::proof::{ProvenPod, TokenError};

#[derive(Deserialize)]
pub(super) struct Claims {
    aud: Audiences,
    #[serde(rename = "kubernetes.io")]
    kubernetes: Bound,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Audiences {
    One(Arc<str>),
    Several(Vec<Arc<str>>),
}

#[derive(Deserialize)]
struct Bound {
    namespace: Arc<str>,
    pod: Option<Object>,
    serviceaccount: Object,
}

#[derive(Deserialize)]
struct Object {
    name: Arc<str>,
    uid: String,
}

impl Claims {
    pub(super) fn read(token: &[u8]) -> Result<Self, TokenError> {
        insecure_decode_claims(token).map_err(|_| TokenError::Unreadable)
    }

    pub(super) fn audiences(&self) -> &[Arc<str>] {
        match &self.aud {
            Audiences::One(audience) => std::slice::from_ref(audience),
            Audiences::Several(audiences) => audiences,
        }
    }

    /// The user name of the service account.
    pub(super) fn user(&self) -> String {
        format!("system:serviceaccount:{}:{}", self.kubernetes.namespace, self.kubernetes.serviceaccount.name)
    }

    /// `None` if the token is not bound to a pod.
    pub(super) fn pod(&self) -> Option<ProvenPod> {
        let Bound { namespace, pod, serviceaccount } = &self.kubernetes;
        let Object { name, uid } = pod.as_ref()?;
        let pod = PodRef { namespace: namespace.clone(), name: name.clone(), uid: PodUid::from(uid.as_str()) };
        Some(ProvenPod { pod, service_account: serviceaccount.name.clone() })
    }
}
