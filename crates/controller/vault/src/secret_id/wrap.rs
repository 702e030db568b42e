//! Requests response-wrapped `secret_id`s and checks the responses. A `secret_id` that arrives unwrapped is never
//! delivered, and is destroyed if the policy allows it.

use std::collections::BTreeMap;
use std::sync::Arc;

use http::HeaderValue;
use serde::Serialize;

use super::capabilities::{capabilities, grants, mount_advice, secret_id_path};
use super::revoke;
use super::shared::Shared;
use crate::auth::token::Token;
use crate::transport::client::Client;
use crate::transport::http_status::classify;
use crate::transport::request::{ApiPath, Request};
use crate::transport::response::{Response, WrapInfo, WrapResponse};
use delivery::ports::{SecretIdRequest, WrappedSecretId};
use domain::ledger::Accessors;
use domain::problem::Problem;
use domain::secret_id_limits::RequestedLimits;
use domain::vault_error::VaultError;

#[derive(Serialize)]
struct Body<'a> {
    /// Vault's API expects JSON in a string.
    #[serde(skip_serializing_if = "Option::is_none")]
    metadata: Option<String>,
    /// In seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    num_uses: Option<u32>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    cidr_list: &'a [String],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    token_bound_cidrs: &'a [String],
}

impl<'a> Body<'a> {
    /// The limits are always part of it: without them, a pod would get more than its binding allows.
    fn new(limits: &'a RequestedLimits, metadata: Option<String>) -> Self {
        Self {
            metadata,
            ttl: limits.ttl,
            num_uses: limits.num_uses,
            cidr_list: &limits.cidrs,
            token_bound_cidrs: &limits.token_cidrs,
        }
    }
}

pub(crate) async fn wrap(shared: &Shared, request: &SecretIdRequest) -> Result<WrappedSecretId, VaultError> {
    let (client, token) = shared.session.ready()?;
    let outcome = request_secret_id(shared, &client, &token, request).await;
    let outcome = match outcome {
        // Is the role forbidden, or the token invalid?
        Err(VaultError::Forbidden(_)) if shared.session.is_invalid(&client, &token).await => {
            Err(VaultError::NotLoggedIn("the controller's Vault token is no longer valid".into()))
        }
        Err(VaultError::Forbidden(problem)) => {
            Err(VaultError::Forbidden(forbidden(shared, &client, &token, request, problem).await))
        }
        other => other,
    };

    shared.session.record_outcome(outcome.as_ref().map(|_| ()));
    outcome
}

/// Adds a remedy to a 403. Vault denies the request even if the policy grants the path, when the wrapping TTL is
/// outside the policy's limits.
async fn forbidden(
    shared: &Shared,
    client: &Client,
    token: &Token,
    request: &SecretIdRequest,
    problem: Problem,
) -> Problem {
    if let Some(advice) = mount_advice(&shared.mount) {
        return Problem::new(problem.cause(), advice);
    }

    let path = secret_id_path(&shared.mount, &request.role).plain().to_owned();
    let granted = capabilities(client, token, std::slice::from_ref(&path)).await;
    if !granted.is_ok_and(|granted| grants(&granted, &path, "update")) {
        return problem;
    }

    let ttl = shared.wrapping_ttl.to_str().unwrap_or_default();
    let mut remedy =
        format!("vault.wrappingTTL is {ttl}: it must be within min_wrapping_ttl and max_wrapping_ttl of that path");
    if !request.terms.limits.is_empty() {
        remedy += ", whose allowed_parameters, if set, must include ttl, num_uses, cidr_list and token_bound_cidrs: \
                   the pod's binding limits its secret_ids";
    }

    Problem::new(format!("{}, although the policy grants \"update\" on {path}", problem.cause()), remedy)
}

async fn request_secret_id(
    shared: &Shared,
    client: &Client,
    token: &Token,
    request: &SecretIdRequest,
) -> Result<WrappedSecretId, VaultError> {
    let path = secret_id_path(&shared.mount, &request.role);
    let ttl = &shared.wrapping_ttl;
    let limits = &request.terms.limits;
    let without_metadata = || secret_id_call(&path, token, ttl, &Body::new(limits, None));
    let refuses_metadata = shared.without_metadata.get(&request.role).is_some();
    if refuses_metadata {
        return read(shared, client, &path, request, client.exchange(&without_metadata()).await?).await;
    }

    let with_metadata = secret_id_call(&path, token, ttl, &Body::new(limits, metadata(request, shared.pod_metadata)));
    let response = client.exchange(&with_metadata).await?;
    if response.status != 403 {
        return read(shared, client, &path, request, response).await;
    }

    // A policy may forbid parameters, so try again without metadata.
    let refused = classify(&response);
    let response = client.exchange(&without_metadata()).await?;
    if response.status == 403 {
        return Err(refused);
    }

    if response.is_success() {
        shared.without_metadata.insert(request.role.clone(), ());
        if let Some(omitted) = shared.session.log_limit.admit("metadata refused") {
            tracing::warn!(
                role = %request.role,
                omitted,
                "Vault refuses metadata on secret_ids of this role, so its audit log does not name their pods; allow the \
                 parameter \"metadata\" in the controller's policy"
            );
        }
    }

    read(shared, client, &path, request, response).await
}

fn secret_id_call(path: &ApiPath, token: &Token, ttl: &HeaderValue, body: &impl Serialize) -> Request {
    Request { wrap_ttl: Some(ttl.clone()), ..Request::post(path.clone(), body).with_token(token) }
}

/// The metadata of a `secret_id`. By default only what all pods of a service account share: when the metadata differs
/// from that of the previous login, Vault rewrites the role's identity under a lock that blocks all logins. Empty
/// values are omitted, since Vault rejects them.
fn metadata(request: &SecretIdRequest, of_the_pod: bool) -> Option<String> {
    let binding = request.terms.binding.as_deref().unwrap_or_default();
    let common =
        [("podNamespace", &*request.pod.namespace), ("serviceAccount", &request.service_account), ("binding", binding)];

    let own = [
        ("pod", &*request.pod.name),
        ("podUID", request.pod.uid.as_str()),
        ("node", &request.node),
        ("attempt", request.attempt.as_str()),
    ];
    let own = own.into_iter().filter(|_| of_the_pod);
    let known: BTreeMap<_, _> = common.into_iter().chain(own).filter(|(_, value)| !value.is_empty()).collect();
    // Serialising strings cannot fail.
    serde_json::to_string(&known).ok().filter(|_| !known.is_empty())
}

async fn read(
    shared: &Shared,
    client: &Client,
    path: &ApiPath,
    request: &SecretIdRequest,
    response: Response,
) -> Result<WrappedSecretId, VaultError> {
    if !response.is_success() {
        return Err(describe_rejection(classify(&response), &shared.mount, &request.terms.limits));
    }

    let index = response.index.clone();
    let body: WrapResponse = response.read()?;
    let Some(info) = body.wrap_info else {
        // Anyone on the path could have read it, so no pod may receive it.
        if let Some(accessor) = body.data.and_then(|data| data.secret_id_accessor) {
            let destroyed = revoke::destroy_if_allowed(shared, client, &request.role, &accessor).await;
            let SecretIdRequest { role, attempt, .. } = request;
            tracing::warn!(%role, %attempt, destroyed,
                "Vault answered with a secret_id that is not wrapped");
        }

        return Err(VaultError::WrongAnswer(Problem::new(
            "the secret_id is not wrapped",
            "check that vault.wrappingTTL is not 0, and that no proxy drops the X-Vault-Wrap-TTL header",
        )));
    };
    check_wrapping(&info, path, shared.namespace.as_deref())?;

    let creation_time = info.creation_time.parse();
    let creation_time = creation_time
        .map_err(|_| VaultError::WrongAnswer("the wrapping token's creation_time is not an RFC 3339 time".into()))?;

    let secret_id: Option<Arc<str>> = info.wrapped_accessor.filter(|accessor| !accessor.is_empty()).map(Into::into);
    if let Some(accessor) = &secret_id {
        shared.recent_secret_ids.insert(Arc::clone(accessor), ());
    }

    Ok(WrappedSecretId {
        token: info.token,
        creation_time,
        ttl_seconds: u32::try_from(info.ttl).unwrap_or(u32::MAX),
        accessors: Accessors { wrapping: info.accessor.into(), secret_id },
        index,
    })
}

/// Checks that the token wraps the requested `secret_id`: a man in the middle could wrap something else.
fn check_wrapping(info: &WrapInfo, path: &ApiPath, namespace: Option<&str>) -> Result<(), VaultError> {
    // Vault returns the requested path unchanged and without the namespace. Some versions reportedly prepend the
    // namespace.
    let expected = path.plain();
    let prefixed = namespace.map(|namespace| format!("{}/{expected}", namespace.trim_matches('/')));
    if info.creation_path != expected && Some(&info.creation_path) != prefixed.as_ref() {
        let made_at: String = info.creation_path.chars().filter(|c| !c.is_control()).take(200).collect();
        let text = format!("the wrapping token was created at {made_at:?}, not at {expected:?}");
        return Err(VaultError::WrongAnswer(text.into()));
    }

    if info.ttl == 0 {
        return Err(VaultError::WrongAnswer("the wrapping token has no TTL".into()));
    }

    Ok(())
}

/// Finds the remedy by Vault's message: an unknown role and an unknown mount are both a 404.
fn describe_rejection(error: VaultError, mount: &str, limits: &RequestedLimits) -> VaultError {
    let VaultError::Rejected { status, cause } = &error else { return error };
    let says = |words: &str| cause.cause().contains(words);
    let advised = |advice: String| VaultError::Rejected { status: *status, cause: Problem::new(cause.cause(), advice) };
    match mount_advice(mount) {
        Some(advice) if says("unsupported path") || says("no handler for route") => advised(advice),
        // Vault answers "unsupported path" for names that no role can have.
        _ if matches!(status, 400 | 404) && (says("does not exist") || says("unsupported path")) => {
            VaultError::UnknownRole
        }
        _ if says("no handler for route") => {
            advised("is the AppRole auth method mounted there (vault.approleMount)?".to_owned())
        }
        _ if says("subset relationship") => advised(limits.cidr_remedy().to_owned()),
        _ => error,
    }
}

#[cfg(test)]
mod tests;
