//! The controller's user at the API server and its permissions, for `check`.
//!
//! Access reviews and dry runs are not stored, so this changes nothing.

use std::time::Duration;

use futures::future::try_join_all;
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Config};
use secrecy::{ExposeSecret, SecretString};
use tokio::time::timeout;

use super::client::ConfigSource;
use super::pod_tokens::{VerifiedBy, is_service_account_token, try_token};
use diagnostics::check::permissions::{Permission, Use};
use domain::ids::Timestamp;
use domain::problem::Problem;
use util::causes::with_causes;

/// Includes connecting. An operator waits for it at a terminal.
const REVIEW_LIMIT: Duration = Duration::from_secs(10);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("the API server does not accept the credentials ({0})")]
    Unauthenticated(String),
    #[error("the API server answers {code}: {message}")]
    Answered { code: u16, message: String },
    #[error("the API server cannot be reached: {0}")]
    Unreachable(String),
    #[error("the list has not ended after {0} pages")]
    TooManyPages(usize),
}

impl From<kube::Error> for AccessError {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 401 => Self::Unauthenticated(status.message),
            kube::Error::Api(status) => Self::Answered { code: status.code, message: status.message },
            error => Self::Unreachable(with_causes(&error)),
        }
    }
}

impl AccessError {
    pub fn problem(&self) -> Problem {
        let remedy = match self {
            Self::Unauthenticated(_) => {
                "is the service account's token mounted and valid, or the user of the kubeconfig logged in?"
            }
            Self::Answered { .. } => "check its log",
            Self::Unreachable(_) => "check its address, and that no firewall blocks the connection",
            Self::TooManyPages(_) => "check one namespace",
        };
        Problem::new(self.to_string(), remedy)
    }
}

/// The user name at the API server. `None` before Kubernetes 1.28.
pub async fn who_am_i(client: &kube::Client) -> Result<Option<String>, AccessError> {
    let reviews: Api<SelfSubjectReview> = Api::all(client.clone());
    match answered(reviews.create(&PostParams::default(), &SelfSubjectReview::default())).await {
        Ok(review) => Ok(review.status.and_then(|status| status.user_info).and_then(|user| user.username)),
        // Before Kubernetes 1.28.
        Err(AccessError::Answered { code: 403 | 404, .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Which of `uses` the API server permits.
pub async fn review(client: &kube::Client, uses: Vec<Use>) -> Result<Vec<(Use, bool)>, AccessError> {
    try_join_all(uses.into_iter().map(|used| async move {
        let granted = may(client, &used.permission).await?;
        Ok((used, granted))
    }))
    .await
}

pub async fn may(client: &kube::Client, permission: &Permission) -> Result<bool, AccessError> {
    let reviews: Api<SelfSubjectAccessReview> = Api::all(client.clone());
    let attributes = ResourceAttributes {
        group: Some(permission.group.to_owned()),
        resource: Some(permission.resource.to_owned()),
        verb: Some(permission.verb.to_owned()),
        namespace: permission.namespace.clone(),
        name: permission.name.clone(),
        ..ResourceAttributes::default()
    };

    let spec = SelfSubjectAccessReviewSpec { resource_attributes: Some(attributes), ..Default::default() };
    let asked = SelfSubjectAccessReview { spec, ..Default::default() };
    let answer = answered(reviews.create(&PostParams::default(), &asked)).await?;
    Ok(answer.status.is_some_and(|status| status.allowed))
}

/// Verifies the token of `client` in the same way as that of a pod. `None` if it has no service account token.
pub async fn try_own_token(client: &kube::Client, source: ConfigSource) -> Option<Result<VerifiedBy, Problem>> {
    let credentials = match source {
        ConfigSource::InCluster => Config::incluster().ok()?.auth_info,
        ConfigSource::Kubeconfig => kubeconfig::load(None, None).ok()?.config.auth_info,
    };
    let from_file = || std::fs::read_to_string(credentials.token_file?).ok().map(SecretString::from);
    let token = credentials.token.or_else(from_file)?;
    let token = token.expose_secret().trim().as_bytes();
    if is_service_account_token(token) { Some(try_token(client.clone(), token).await) } else { None }
}

/// Creates an Event on a pod as a dry run.
pub async fn try_event(client: &kube::Client, namespace: &str, now: Timestamp) -> Result<(), AccessError> {
    let text = |text: &str| Some(text.to_owned());
    let kind = text("Pod");
    let name = text("kubernetes-vault-check");
    let event = Event {
        metadata: ObjectMeta { generate_name: name.clone(), ..ObjectMeta::default() },
        event_time: i64::try_from(now.0)
            .ok()
            .and_then(|now| jiff::Timestamp::from_millisecond(now).ok())
            .map(MicroTime),
        reporting_controller: text("kubernetes-vault"),
        reporting_instance: name.clone(),
        action: text("Check"),
        reason: text("DryRun"),
        type_: text("Normal"),
        regarding: Some(ObjectReference { kind, name, namespace: text(namespace), ..ObjectReference::default() }),
        ..Event::default()
    };

    let dry_run = PostParams { dry_run: true, ..PostParams::default() };
    answered(Api::namespaced(client.clone(), namespace).create(&dry_run, &event)).await.map(drop)
}

pub(crate) async fn answered<T>(request: impl Future<Output = Result<T, kube::Error>>) -> Result<T, AccessError> {
    let answer = timeout(REVIEW_LIMIT, request).await;
    let answer =
        answer.map_err(|_| AccessError::Unreachable(format!("no answer within {} s", REVIEW_LIMIT.as_secs())))?;
    Ok(answer?)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, status};
    use diagnostics::check::permissions::uses;

    fn review_of(allowed: bool) -> Answer {
        let object = json!({
            "kind": "SelfSubjectAccessReview", "apiVersion": "authorization.k8s.io/v1", "metadata": {}, "spec": {},
            "status": {"allowed": allowed},
        });
        Answer::Json(201, object)
    }

    #[tokio::test]
    async fn each_permission_is_reviewed_as_it_is_used() {
        let api = FakeApi::new([], review_of(true));
        let answers = review(&api.client(), uses(Some("team-a"), Some(("vault-system", "kv")))).await.unwrap();
        assert!(answers.len() == 8 && answers.iter().all(|(_, granted)| *granted));

        let asked: Vec<Value> =
            api.requests().into_iter().map(|asked| asked.body["spec"]["resourceAttributes"].clone()).collect();
        let has = |wanted: &Value| asked.contains(wanted);
        assert!(has(&json!({"group": "", "resource": "pods", "verb": "watch", "namespace": "team-a"})), "{asked:?}");

        let endpoints =
            json!({"group": "", "resource": "endpoints", "verb": "get", "namespace": "vault-system", "name": "kv"});
        assert!(has(&endpoints), "{asked:?}");

        let all = review(&api.client(), uses(None, None)).await.unwrap();
        assert!(all.iter().all(|(used, _)| used.permission.namespace.is_none()));

        let last = api.requests().pop().unwrap();
        assert_eq!(last.path, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews");
        assert!(last.body["spec"]["resourceAttributes"].get("namespace").is_none(), "no namespace means all");
    }

    #[tokio::test]
    async fn a_refusal_is_an_answer_and_no_answer_is_an_error() {
        let api = FakeApi::new([], review_of(false));
        let answers = review(&api.client(), uses(None, None)).await.unwrap();
        assert!(answers.iter().all(|(_, granted)| !*granted));

        let stranger = FakeApi::new([], Answer::Json(401, status(401, "Unauthorized", "who?")));
        let error = review(&stranger.client(), uses(None, None)).await.unwrap_err();
        assert_eq!(error, AccessError::Unauthenticated("who?".to_owned()));
        assert!(matches!(who_am_i(&stranger.client()).await, Err(AccessError::Unauthenticated(_))));

        let old = FakeApi::new([], Answer::Json(404, status(404, "NotFound", "no such resource")));
        assert_eq!(who_am_i(&old.client()).await, Ok(None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_without_an_answer_times_out() {
        let api = FakeApi::new([], Answer::Never);
        let error = who_am_i(&api.client()).await.unwrap_err();
        assert!(matches!(&error, AccessError::Unreachable(why) if why.contains("10 s")), "{error}");
    }
}
