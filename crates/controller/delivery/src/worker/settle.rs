//! Records what became of attempts, and revokes the `secret_id`s that were refused.
//!
//! An attempt with an unknown result must not be revoked. A refused `secret_id` is revoked before the ledger records
//! the refusal: otherwise a new leader would not find it after a crash.

use std::fmt;

use tokio::time::sleep;
use tracing::Instrument as _;

use super::job::{AttemptEnd, Job, Progress, UnsettledToken};
use super::span;
use crate::context::Context;
use crate::ports::{Incident, PushRequest};
use domain::announcement::Announcement;
use domain::backoff::RECORD;
use domain::call;
use domain::delivery::{Answer, Settlement, settle_by_answer, settle_by_start_outcome};
use domain::ids::{AttemptId, InstanceKey};
use domain::ledger::{Command, Entry, Outcome, Verdict};
use domain::pod::StartOutcome;
use domain::problem::Problem;

/// Fits into the time that a drain may take.
const TRIES_AFTER_LEADERSHIP: u32 = 4;

/// Records the result of a push, announces it, and returns what follows.
pub(super) async fn by_answer(
    ctx: &Context,
    job: &Job,
    progress: &mut Progress,
    request: PushRequest,
    answer: &Answer,
) -> AttemptEnd {
    // Measured before anything is recorded: recording may take long, and the init container does not wait for it.
    let waited = job.waited + job.made_at.elapsed();
    let attempt = request.attempt;
    let accessor = request.secret.accessors.wrapping;
    progress.tokens.push(UnsettledToken { attempt: attempt.clone(), token: request.secret.token });

    if let Some(entry) = ctx.ports.ledger.read(&job.key) {
        let settlement = settle_by_answer(&entry, &attempt, answer);
        apply(ctx, &job.key, &entry, settlement, &mut progress.tokens).await;
    }

    let pod = &job.pod;
    let uid = &job.pod.uid;
    let role = &job.role;
    let duration_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
    let not_delivered = |cause: &Problem| {
        tracing::warn!(%role, %attempt, duration_ms, "not delivered: {cause}");
    };

    let retry = |cause: &Problem, end| {
        not_delivered(cause);
        (Announcement::Retrying(cause.clone()), end)
    };

    let (announcement, end) = match answer {
        Answer::Accepted { .. } => {
            ctx.ports.metrics.delivered(waited);
            let binding = progress.binding.as_deref();
            tracing::info!(%role, %attempt, duration_ms, binding, "delivered");
            (Announcement::Delivered { attempt, after: waited }, AttemptEnd::Settled)
        }
        Answer::DoneEarlier { cause, .. } => {
            not_delivered(cause);
            (Announcement::DeliveredEarlier, AttemptEnd::Settled)
        }
        Answer::Final(cause) => {
            not_delivered(cause);
            (Announcement::PushRefused(cause.clone()), AttemptEnd::Closed)
        }
        Answer::TokenRefused { used: true, cause } => {
            ctx.ports.metrics.record_incident(Incident::TokenUsedByAnother, 1);
            tracing::error!(%role, %attempt, accessor = &*accessor, duration_ms, %cause,
                "SECURITY: Vault does not know the wrapping token: another client may have unwrapped it and got its secret_id");
            (Announcement::TokenUsedByAnother(attempt), AttemptEnd::Retry(None))
        }
        // No Event the first time: usually the pod is gone and its status is behind.
        Answer::WrongPod(cause) if !progress.wrong_pod => {
            not_delivered(cause);
            return AttemptEnd::WrongPod;
        }
        Answer::WrongPod(cause) => retry(cause, AttemptEnd::WrongPod),
        Answer::Unable { retry_after, cause } => retry(cause, AttemptEnd::Retry(*retry_after)),
        // The other push has the Event. One from here would delay that, and with it the true cause.
        Answer::Busy(cause) => {
            not_delivered(cause);
            return AttemptEnd::Retry(None);
        }
        // If the pod's status lags, its call comes first. The init container is then busy with that, and exits.
        Answer::Unknown(cause) if !call::is_call(&job.key) && ctx.call_history.lock().has_admitted_call(uid) => {
            not_delivered(cause);
            return AttemptEnd::Retry(None);
        }
        Answer::TokenRefused { cause, .. } | Answer::Unknown(cause) => retry(cause, AttemptEnd::Retry(None)),
    };

    ctx.announce(pod, announcement);
    end
}

/// Records what the end of an instance settles. Does nothing while it may still run.
pub(crate) async fn by_start_outcome(
    ctx: &Context,
    key: &InstanceKey,
    start_outcome: &StartOutcome,
    tokens: &mut Vec<UnsettledToken>,
) {
    let Some(entry) = ctx.ports.ledger.read(key) else { return };

    // FENCING: if this leader's claim was not committed, its successor may have given the key to another call.
    // The key of an init container needs no such check, because its end holds for the attempts of all leaders.
    let term = ctx.leadership.author.term;
    if call::is_call(key) && entry.attempts.iter().any(|attempt| attempt.by.term > term) {
        return;
    }

    let named = match start_outcome {
        StartOutcome::Exited { message: Some(message), .. } => {
            // After a failure, the cause follows in the next lines.
            message.lines().next().and_then(wire::parse_attempt).map(AttemptId::from)
        }
        _ => None,
    };

    let Some(settlement) = settle_by_start_outcome(&entry, term, start_outcome, named.as_ref()) else {
        return;
    };
    if entry.closed.is_some() && settlement.verdicts.is_empty() {
        return;
    }

    // Only the label: a termination message may contain anything.
    let span = span(&entry.pod);
    let attempt = Attempts(&settlement.verdicts);
    let start_outcome = start_outcome.label();
    span.in_scope(
        || tracing::debug!(%attempt, start_outcome, "the init container has exited or is gone; settling its attempts"),
    );

    apply(ctx, key, &entry, settlement, tokens).instrument(span).await;
}

/// Formats the attempts of an outcome for a log line.
struct Attempts<'a>(&'a [(AttemptId, Verdict)]);

impl fmt::Display for Attempts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().enumerate().try_for_each(
            |(n, (attempt, _))| {
                if n == 0 { write!(f, "{attempt}") } else { write!(f, ",{attempt}") }
            },
        )
    }
}

/// Records an outcome, and retries for as long as this leadership lasts: no other replica would record it, and an
/// attempt that stays open blocks all further ones of its instance. After that, a few tries reach the next leader,
/// which can also settle the instance itself.
pub(super) async fn record(ctx: &Context, outcome: Outcome) {
    let mut failures = 0;
    let mut left = TRIES_AFTER_LEADERSHIP;
    let attempt = Attempts(&outcome.verdicts);
    while let Err(error) = ctx.ports.ledger.propose(Command::Outcome(outcome.clone())).await {
        if ctx.leadership.ended.is_cancelled() {
            left -= 1;
        }
        if left == 0 {
            tracing::warn!(%attempt, %error, "could not record an outcome");
            return;
        }

        failures += 1;
        tracing::debug!(%attempt, %error, failures, "the ledger has not committed an outcome yet");
        sleep(RECORD.wait(failures, ctx.jitter())).await;
    }
}

async fn apply(
    ctx: &Context,
    key: &InstanceKey,
    entry: &Entry,
    settlement: Settlement,
    tokens: &mut Vec<UnsettledToken>,
) {
    let refused: Vec<AttemptId> = settlement.refused().cloned().collect();
    let kept = u64::try_from(settlement.kept()).unwrap_or(u64::MAX);
    let Settlement { verdicts, close } = settlement;
    let outcome = |verdicts| Outcome { key: key.clone(), verdicts, close, at: ctx.ports.clock.now() };

    let (refusals, others): (Vec<_>, Vec<_>) = verdicts.into_iter().partition(|(id, _)| refused.contains(id));
    tokens.retain(|unsettled| {
        !others.iter().any(|(id, verdict)| *id == unsettled.attempt && *verdict != Verdict::Unknown)
    });

    // Record a success at once, however long Vault takes to revoke the rest.
    if !others.is_empty() || refusals.is_empty() {
        record(ctx, outcome(others)).await;
    }

    for attempt in &refused {
        let token =
            tokens.iter().position(|unsettled| unsettled.attempt == *attempt).map(|at| tokens.swap_remove(at).token);
        let accessors = entry.attempt(attempt).and_then(|a| a.accessors.clone()).unwrap_or_default();
        let how = ctx.ports.issuer.revoke(&entry.role, &accessors, token).await;
        ctx.ports.metrics.revoked(how);
    }

    if !refusals.is_empty() {
        record(ctx, outcome(refusals)).await;
    }
    if kept > 0 {
        ctx.ports.metrics.record_incident(Incident::FateUnknown, kept);
    }
}
