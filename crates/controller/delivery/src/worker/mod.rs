//! One attempt: claim, dial, wrap, record `Issued`, push, record the outcome. Each step waits until the previous one
//! is committed.
//!
//! Vault is asked only after a TLS handshake with the init container, and after its proof. A push is sent only after
//! `Issued` is committed and while the lease is valid.

pub(crate) mod job;
mod proofs;
mod send;
pub(crate) mod settle;

use std::time::Duration;

use tokio::time::Instant;
use tracing::{Instrument as _, Span};

use self::job::{AttemptEnd, Job, Progress};
use self::send::send;
use crate::context::{CLAIM_MAX_AGE, Context, WorkerSlot, permit};
use crate::ports::{DialError, Incident, PodConnection, PushRequest, SecretIdRequest, WrappedSecretId};
use domain::announcement::Announcement;
use domain::binding::Terms;
use domain::call::is_call;
use domain::ids::{AttemptId, PodRef};
use domain::ledger::{Accessors, AttemptState, Claim, Command, Issued, Outcome, Refused, Reply, Verdict};
use domain::vault_error::VaultError;

/// An init container closes a connection that is silent for 30 s after the handshake. Vault may take 10 s of these,
/// and the ledger needs time too, so an older connection is replaced.
const CONNECTION_MAX_AGE: Duration = Duration::from_secs(15);

pub(crate) struct AttemptReport {
    pub(crate) end: AttemptEnd,
    pub(crate) asked: bool,
    pub(crate) issued: bool,
    /// Of [`AttemptEnd::Unreachable`].
    pub(crate) cause: Option<String>,
}

impl From<AttemptEnd> for AttemptReport {
    fn from(end: AttemptEnd) -> Self {
        Self { end, asked: false, issued: false, cause: None }
    }
}

/// It adds the pod to each log line within it. A span below the log's level would add nothing.
fn span(pod: &PodRef) -> Span {
    tracing::error_span!("delivery", %pod, pod.uid = %pod.uid)
}

/// Runs one attempt. Drops `before_push` once Vault has answered, so that the next worker can start.
///
/// `call`: the connection, if the pod has opened it.
pub(crate) async fn attempt(
    ctx: &Context,
    job: &Job,
    progress: &mut Progress,
    before_push: WorkerSlot,
    call: Option<Box<dyn PodConnection>>,
) -> AttemptReport {
    run_steps(ctx, job, progress, before_push, call).instrument(span(&job.pod)).await
}

async fn run_steps(
    ctx: &Context,
    job: &Job,
    progress: &mut Progress,
    before_push: WorkerSlot,
    call: Option<Box<dyn PodConnection>>,
) -> AttemptReport {
    let attempt = match claim(ctx, job, progress).await {
        Ok(attempt) => attempt,
        Err(end) => return end.into(),
    };

    let dialling = permit(&ctx.dials).await;
    let connected = match call {
        Some(connection) => Ok(connection),
        None => dial(ctx, job, progress, &attempt).await,
    };

    let mut connection = match connected {
        Ok(connection) => connection,
        Err(failed) => return failed,
    };

    let reached = Instant::now();
    let asking = permit(&ctx.vault_requests).await;

    if reached.elapsed() > CONNECTION_MAX_AGE {
        if is_call(&job.key) {
            return AttemptEnd::Unreachable.into();
        }

        drop(connection);
        connection = match dial(ctx, job, progress, &attempt).await {
            Ok(connection) => connection,
            Err(failed) => return failed,
        };
    }

    // The next dial may start only now: a connection that waits for a slow Vault costs a file descriptor and memory.
    drop(dialling);

    match confirm_claim(ctx, job, progress).await {
        Ok(true) => {}
        Ok(false) => return AttemptEnd::NotLeading.into(),
        Err(end) => return end.into(),
    }

    // FENCING: a former leader would only take capacity of Vault from the new one.
    if !ctx.leads() {
        return AttemptEnd::NotLeading.into();
    }

    let rules = ctx.ports.rules.borrow().clone();
    let terms = rules.terms(&job.pod.namespace, &job.service_account, &job.role, &job.addresses);
    let Some(terms) = terms else { return AttemptEnd::NotBound.into() };
    if let Err(error) = proofs::check(ctx, job, progress, connection.proof(), terms.needs_proof || job.has_identity) {
        return AttemptEnd::NotProven(error).into();
    }

    progress.binding.clone_from(&terms.binding);
    let verify_token = !terms.limits.token_cidrs.is_empty();

    // Checked last, so that an unreachable pod never holds the probe.
    let asked = Instant::now();
    if !ctx.breakers().allow(&job.role, asked) {
        return AttemptEnd::CircuitOpen.into();
    }

    let wrapped = wrap(ctx, job, &attempt, terms).await;

    // Report the result before the push, which may take long.
    let error = wrapped.as_ref().err();
    let random = ctx.jitter();
    if ctx.breakers().record_result(&job.role, asked, error, Instant::now(), random) {
        ctx.breaker_closed.notify_one();
    }

    drop(asking);
    drop(before_push);

    let secret = match wrapped {
        Ok(secret) => secret,
        Err(error) => {
            if error.concerns_request_alone() {
                progress.attempt_failures += 1;
            }
            return AttemptReport { asked: true, ..AttemptEnd::Vault(error).into() };
        }
    };

    // From here on a secret_id exists, so the claim is used up.
    progress.claim = None;

    let request =
        PushRequest { attempt, pod: job.pod.clone(), secret, vault: ctx.ports.issuer.address(), verify_token };
    let end = deliver(ctx, job, progress, request, connection).await;
    progress.wrong_pod = matches!(end, AttemptEnd::WrongPod);

    match end {
        AttemptEnd::Settled => progress.attempt_failures = 0,
        _ => progress.attempt_failures += 1,
    }

    AttemptReport { end, asked: true, issued: true, cause: None }
}

async fn dial(
    ctx: &Context,
    job: &Job,
    progress: &mut Progress,
    attempt: &AttemptId,
) -> Result<Box<dyn PodConnection>, AttemptReport> {
    match ctx.ports.pod_client.dial(&job.addresses).await {
        Ok(connection) => {
            progress.dial_failures = 0;
            Ok(connection)
        }
        Err(DialError::Rejected(cause)) => {
            progress.attempt_failures += 1;
            Err(AttemptEnd::Rejected(cause).into())
        }
        Err(DialError::Unreachable(cause)) => {
            progress.dial_failures += 1;
            ctx.ports.metrics.record_incident(Incident::Unreached, 1);
            tracing::debug!(%attempt, cause, "the init container does not answer yet");
            Err(AttemptReport { cause: Some(cause), ..AttemptEnd::Unreachable.into() })
        }
    }
}

/// From the `secret_id` to the outcome.
async fn deliver(
    ctx: &Context,
    job: &Job,
    progress: &mut Progress,
    request: PushRequest,
    connection: Box<dyn PodConnection>,
) -> AttemptEnd {
    let issued_at = Instant::now();
    if let Err(end) = record_issued(ctx, job, &request.attempt, &request.secret.accessors).await {
        // Let the init container accept another connection: revoking may take long without a leader.
        drop(connection);
        revoke_unsent(ctx, job, request).await;
        return end;
    }

    match send(ctx, job, &request, issued_at, connection).await {
        Some(answer) => settle::by_answer(ctx, job, progress, request, &answer).await,
        None => {
            revoke_unsent(ctx, job, request).await;
            AttemptEnd::Retry(None)
        }
    }
}

async fn claim(ctx: &Context, job: &Job, progress: &mut Progress) -> Result<AttemptId, AttemptEnd> {
    if ctx.leadership.ended.is_cancelled() {
        return Err(AttemptEnd::NotLeading);
    }

    if confirm_claim(ctx, job, progress).await?
        && let Some((attempt, _)) = &progress.claim
    {
        return Ok(attempt.clone());
    }

    let attempt = new_attempt_id(ctx);
    let command = Command::Claim(Claim {
        key: job.key.clone(),
        attempt: attempt.clone(),
        pod: job.pod.clone(),
        role: job.role.clone(),
        by: ctx.leadership.author,
        at: ctx.ports.clock.now(),
    });

    match ctx.ports.ledger.propose(command).await {
        Ok(Reply::Done) => {
            tracing::debug!(%attempt, "claimed");
            progress.claim = Some((attempt.clone(), Instant::now()));
            Ok(attempt)
        }
        Ok(Reply::Refused(Refused::Closed)) => Err(already_closed(ctx, job)),
        Ok(Reply::Refused(refused @ Refused::TooManyAttempts)) => {
            ctx.announce(&job.pod, Announcement::PushRefused(refused.to_string().into()));
            Err(AttemptEnd::Closed)
        }
        Ok(Reply::Refused(Refused::Full)) => Err(AttemptEnd::LedgerFull),
        Ok(Reply::Refused(Refused::Fenced | Refused::Busy | Refused::NotOpen)) | Err(_) => Err(AttemptEnd::NotLeading),
    }
}

/// The ledger has closed the instance, usually by an earlier leader.
fn already_closed(ctx: &Context, job: &Job) -> AttemptEnd {
    let refused = AttemptState::Over(Verdict::RefusedForGood);
    let entry = ctx.ports.ledger.read(&job.key);
    if !entry.is_some_and(|entry| entry.attempts.iter().any(|attempt| attempt.state == refused)) {
        return AttemptEnd::Settled;
    }

    // The earlier leader may have ended before it could announce this.
    let cause = "it refused an earlier leader's push".into();
    ctx.announce(&job.pod, Announcement::PushRefused(cause));
    AttemptEnd::Closed
}

/// Whether there is a claim that can be used now.
async fn confirm_claim(ctx: &Context, job: &Job, progress: &mut Progress) -> Result<bool, AttemptEnd> {
    let Some((attempt, confirmed)) = &mut progress.claim else { return Ok(false) };
    // FENCING: an old claim does not prove that this replica still leads.
    if confirmed.elapsed() > CLAIM_MAX_AGE {
        let leads = ctx.ports.ledger.confirm(ctx.leadership.author.term).await;
        if leads != Ok(true) {
            return Err(AttemptEnd::NotLeading);
        }
        *confirmed = Instant::now();
    }

    let entry = ctx.ports.ledger.read(&job.key);
    // A claim for the pod's previous role cannot be used.
    let usable = entry.as_ref().filter(|e| e.closed.is_none() && e.role == job.role);
    let state = usable.and_then(|e| e.attempt(attempt)).map(|a| a.state);
    Ok(state == Some(AttemptState::Claimed))
}

fn new_attempt_id(ctx: &Context) -> AttemptId {
    let high = ctx.ports.random.next_u64();
    let low = ctx.ports.random.next_u64();
    AttemptId::from(format!("{high:016x}{low:016x}").as_str())
}

async fn wrap(ctx: &Context, job: &Job, attempt: &AttemptId, terms: Terms) -> Result<WrappedSecretId, VaultError> {
    let request = SecretIdRequest {
        terms,
        role: job.role.clone(),
        pod: job.pod.clone(),
        service_account: job.service_account.clone(),
        node: job.node.clone(),
        attempt: attempt.clone(),
    };

    let result = ctx.ports.issuer.wrap(&request).await;
    let error = result.as_ref().err();
    ctx.ports.metrics.secret_id_requested(&job.role, error);

    if let Some(error) = error {
        if error.may_have_issued() {
            ctx.ports.metrics.record_incident(Incident::AnswerLost, 1);
        }

        let role = &job.role;
        tracing::debug!(%role, %attempt, cause = %error, "Vault issued no secret_id");
    }

    result
}

async fn record_issued(ctx: &Context, job: &Job, attempt: &AttemptId, accessors: &Accessors) -> Result<(), AttemptEnd> {
    let command = Command::Issued(Issued {
        key: job.key.clone(),
        attempt: attempt.clone(),
        accessors: accessors.clone(),
        by: ctx.leadership.author,
        at: ctx.ports.clock.now(),
    });

    match ctx.ports.ledger.propose(command).await {
        Ok(Reply::Done) => {
            tracing::debug!(%attempt, "issued");
            Ok(())
        }
        Ok(Reply::Refused(Refused::Closed)) => Err(already_closed(ctx, job)),
        Ok(Reply::Refused(_)) | Err(_) => Err(AttemptEnd::NotLeading),
    }
}

/// Revokes a `secret_id` that will not be sent.
async fn revoke_unsent(ctx: &Context, job: &Job, request: PushRequest) {
    let PushRequest { attempt, secret: WrappedSecretId { token, accessors, .. }, .. } = request;
    let outcome = Outcome {
        key: job.key.clone(),
        verdicts: vec![(attempt, Verdict::NeverSent)],
        close: false,
        at: ctx.ports.clock.now(),
    };

    ctx.ports.metrics.record_incident(Incident::NeverSent, 1);

    // Revoke before recording: if this leader dies in between, the next one finds the attempt unsettled.
    let how = ctx.ports.issuer.revoke(&job.role, &accessors, Some(token)).await;
    ctx.ports.metrics.revoked(how);
    settle::record(ctx, outcome).await;
}
