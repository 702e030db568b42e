//! Records what became of attempts, and revokes the `secret_id`s that were refused.
//!
//! An attempt with an unknown result must not be revoked. A refused `secret_id` is revoked before the ledger records
//! the refusal: otherwise a new leader would not find it after a crash.

use std::fmt;
use std::time::Duration;

use tokio::time::sleep;

use super::context::Context;
use super::job::{AttemptEnd, Job, Progress, UnsettledToken};
use super::ports::{Incident, PushRequest};
use domain::announcement::Announcement;
use domain::backoff::RECORD;
use domain::delivery::{Answer, Meaning, Settlement, settle_by_answer, settle_by_start_outcome};
use domain::ids::{AttemptId, InstanceKey, PodRef};
use domain::ledger::{Command, Entry, Outcome, Verdict};
use domain::pod::StartOutcome;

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
    let (attempt, accessor) = (request.attempt, request.secret.accessors.wrapping);
    progress.tokens.push(UnsettledToken { attempt: attempt.clone(), token: request.secret.token });
    if let Some(entry) = ctx.ports.ledger.read(&job.key) {
        let settlement = settle_by_answer(&entry, &attempt, answer);
        apply(ctx, &job.key, &entry, settlement, &mut progress.tokens).await;
    }
    let metrics = &ctx.ports.metrics;
    match answer.meaning() {
        Meaning::Accepted => metrics.delivered(waited),
        Meaning::TokenRefused { used: true } => metrics.record_incident(Incident::TokenUsedByAnother, 1),
        _ => {}
    }
    log(job, progress.binding.as_deref(), &attempt, &accessor, answer, waited);
    if let Some(announcement) = announcement(&attempt, answer, waited, progress.wrong_pod) {
        ctx.ports.recorder.announce(&job.pod, announcement);
    }
    match answer.meaning() {
        Meaning::Accepted | Meaning::DoneEarlier => AttemptEnd::Settled,
        Meaning::Final => AttemptEnd::Closed,
        Meaning::WrongPod => AttemptEnd::WrongPod,
        Meaning::Unable { retry_after } => AttemptEnd::Retry(retry_after),
        Meaning::Busy | Meaning::TokenRefused { .. } | Meaning::Unknown => AttemptEnd::Retry(None),
    }
}

fn log(job: &Job, binding: Option<&str>, attempt: &AttemptId, accessor: &str, answer: &Answer, waited: Duration) {
    let (pod, uid, role) = (&job.pod, &job.pod.uid, &job.role);
    let duration_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
    match answer.meaning() {
        Meaning::Accepted => {
            tracing::info!(%pod, pod.uid = %uid, %role, %attempt, duration_ms, binding, "delivered");
        }
        Meaning::TokenRefused { used: true } => {
            let cause = answer.describe();
            tracing::error!(%pod, pod.uid = %uid, %role, %attempt, accessor, duration_ms, %cause,
                "SECURITY: Vault does not know the wrapping token: another client may have used it, and have its secret_id");
        }
        _ => {
            let cause = answer.describe();
            tracing::warn!(%pod, pod.uid = %uid, %role, %attempt, duration_ms, "not delivered: {cause}");
        }
    }
}

/// `wrong_pod`: the previous answer was [`Meaning::WrongPod`] too.
fn announcement(attempt: &AttemptId, answer: &Answer, waited: Duration, wrong_pod: bool) -> Option<Announcement> {
    Some(match answer.meaning() {
        Meaning::Accepted => Announcement::Delivered { attempt: attempt.clone(), after: waited },
        Meaning::DoneEarlier => Announcement::DeliveredEarlier,
        Meaning::TokenRefused { used: true } => Announcement::TokenUsedByAnother(attempt.clone()),
        Meaning::Final => Announcement::PushRefused(answer.describe()),
        // Usually the pod is gone and its status is behind.
        Meaning::WrongPod if !wrong_pod => return None,
        _ => Announcement::Retrying(answer.describe()),
    })
}

/// Records what the end of an instance settles. Does nothing while it may still run.
pub(super) async fn by_fate(
    ctx: &Context,
    key: &InstanceKey,
    start_outcome: &StartOutcome,
    tokens: &mut Vec<UnsettledToken>,
) {
    let Some(entry) = ctx.ports.ledger.read(key) else { return };
    let named = match start_outcome {
        StartOutcome::Exited { message: Some(message), .. } => wire::parse_attempt(message).map(AttemptId::from),
        _ => None,
    };
    let Some(settlement) = settle_by_start_outcome(&entry, ctx.leadership.author.term, start_outcome, named.as_ref())
    else {
        return;
    };
    if entry.closed.is_some() && settlement.verdicts.is_empty() {
        return;
    }
    // Only the label: a termination message may contain anything.
    let (pod, uid, attempt, start_outcome) =
        (&entry.pod, &entry.pod.uid, Attempts(&settlement.verdicts), start_outcome.label());
    tracing::debug!(%pod, pod.uid = %uid, %attempt, start_outcome, "the init container's end settles its attempts");
    apply(ctx, key, &entry, settlement, tokens).await;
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
pub(super) async fn record(ctx: &Context, pod: &PodRef, outcome: Outcome) {
    let (mut failures, mut left) = (0, TRIES_AFTER_LEADERSHIP);
    let (uid, attempt) = (&pod.uid, Attempts(&outcome.verdicts));
    while let Err(error) = ctx.ports.ledger.propose(Command::Outcome(outcome.clone())).await {
        if ctx.leadership.ended.is_cancelled() {
            left -= 1;
        }
        if left == 0 {
            tracing::warn!(%pod, pod.uid = %uid, %attempt, %error, "could not record an outcome");
            return;
        }
        failures += 1;
        tracing::debug!(%pod, pod.uid = %uid, %attempt, %error, failures, "the ledger did not take an outcome yet");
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
        record(ctx, &entry.pod, outcome(others)).await;
    }
    for attempt in &refused {
        let token =
            tokens.iter().position(|unsettled| unsettled.attempt == *attempt).map(|at| tokens.swap_remove(at).token);
        let accessors = entry.attempt(attempt).and_then(|a| a.accessors.clone()).unwrap_or_default();
        let how = ctx.ports.issuer.revoke(&entry.role, &accessors, token).await;
        ctx.ports.metrics.revoked(how);
    }
    if !refusals.is_empty() {
        record(ctx, &entry.pod, outcome(refusals)).await;
    }
    if kept > 0 {
        ctx.ports.metrics.record_incident(Incident::FateUnknown, kept);
    }
}
