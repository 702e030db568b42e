//! Serves pods that call for a `secret_id`. The push and the ledger are the same as for an init container, but the pod
//! opens the connection, and retries by itself.

pub(crate) mod history;
mod listener;
pub(crate) mod pauses;
pub(crate) mod request_limits;

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

use self::history::RequestKind;
pub use self::listener::CallListener;
use self::pauses::Pauses;
pub use self::request_limits::{MAX_REPORT_CHECKS, RequestLimits};
use crate::context::{Context, permit};
use crate::ports::PodConnection;
use crate::scheduler::Task;
use crate::scheduler::waiting_calls::{Turn, TurnRequest};
use crate::worker::job::{AttemptEnd, Job, Progress};
use crate::worker::{self, settle};
use domain::announcement::Announcement;
use domain::call::{self, CallError};
use domain::ids::{AttemptId, InstanceKey, PodRef, PodUid, RoleName};
use domain::pod::{self, Candidate, Decision, Pod, StartOutcome};
use domain::proof::ProvenPod;
use domain::work::Fact;

/// Requests that the service's loop has not taken yet. It never waits, so they are few.
const MAX_TURN_REQUESTS: usize = 64;

/// An init container closes its call just before it answers the push that it has accepted.
const OTHER_ANSWER_MAX: Duration = Duration::from_secs(2);

/// Passes calls to the current leadership of this replica. Clones share it.
#[derive(Clone, Default)]
pub struct Calls(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    leadership: Option<(Weak<Context>, mpsc::Sender<TurnRequest>)>,
    calling: HashSet<PodUid>,
    pauses: Pauses,
}

/// A call that may have a `secret_id`.
pub struct AdmittedCall {
    ctx: Arc<Context>,
    job: Job,
    /// The init container that was waiting when the pod called. A push may reach it at the same time.
    instance: Option<InstanceKey>,
    turn: Turn,
    _slot: CallSlot,
}

/// Released on drop.
struct CallSlot(Calls, PodUid);

impl Calls {
    /// Directs all further calls to this leadership.
    pub(super) fn open(&self, ctx: &Arc<Context>) -> mpsc::Receiver<TurnRequest> {
        let (turns, requests) = mpsc::channel(MAX_TURN_REQUESTS);
        self.state().leadership = Some((Arc::downgrade(ctx), turns));
        requests
    }

    pub(super) fn is_calling(&self, pod: &PodUid) -> bool {
        self.state().calling.contains(pod)
    }

    fn leads(&self) -> bool {
        self.leadership().is_some()
    }

    fn leadership(&self) -> Option<(Arc<Context>, mpsc::Sender<TurnRequest>)> {
        let (ctx, turns) = self.state().leadership.clone()?;
        Some((ctx.upgrade().filter(|ctx| ctx.leads())?, turns))
    }

    /// Decides on a call from the address `from`, and waits for its turn. Asks Vault for nothing.
    pub async fn admit(&self, caller: &ProvenPod, from: IpAddr) -> Result<AdmittedCall, CallError> {
        let uid = &caller.pod.uid;
        let start = self.state().pauses.start_of_next(uid, from);
        sleep_until(start.ok_or_else(another_call)?).await;
        let (ctx, turns) = self.leadership().ok_or(CallError::NotLeading)?;

        let next_key = || call::next_key(uid, ctx.ports.clock.now(), |key| ctx.ports.ledger.read(key));
        // A call that comes too soon costs no read and no turn.
        next_key()?;
        let (pod, role) = authorize(&ctx, caller, from).await?;
        let slot = self.reserve(uid).ok_or_else(another_call)?;

        let task = Task { namespace: pod.reference.namespace.clone(), role: Some(role.clone()) };
        let (reply, turn) = oneshot::channel();
        turns.send(TurnRequest { pod: uid.clone(), task, reply }).await.map_err(|_| CallError::NotLeading)?;
        let turn = turn.await.map_err(|_| CallError::NotLeading)??;

        let job = Job::new(next_key()?, &pod, role, Duration::ZERO);
        let instance = match pod::decide(&pod) {
            Decision::Deliver(Candidate { container, container_id, .. }) if !pod::is_sidecar(&pod) => {
                Some(InstanceKey { pod: uid.clone(), container, container_id, generation: 0 })
            }
            _ => None,
        };
        Ok(AdmittedCall { ctx: ctx.clone(), job, instance, turn, _slot: slot })
    }

    /// Remembers the answer to a request with the verified token of `pod`, and announces a refusal.
    pub(crate) fn record_answer(&self, kind: RequestKind, pod: &PodRef, refusal: Option<&CallError>) {
        let Some((ctx, _)) = self.leadership() else { return };
        let mut history = ctx.call_history.lock();

        match refusal {
            None => history.accepted(kind, &pod.uid),
            // The pod asks the next replica, or needs nothing any more.
            Some(CallError::NotLeading | CallError::Gone) => {}
            Some(error) => {
                if let Some(what) = history.refused(kind, pod, error) {
                    ctx.announce(pod, what);
                }
            }
        }
    }

    /// For `explain`. Only the leader has any.
    pub fn facts(&self, pod: &PodUid) -> Vec<Fact> {
        let Some((ctx, _)) = self.leadership() else { return Vec::new() };
        ctx.call_history.lock().facts(pod)
    }

    /// For `check`: a pod whose requests come from another address, as they do through a proxy.
    pub fn wrong_address(&self) -> Option<String> {
        let (ctx, _) = self.leadership()?;
        ctx.call_history.lock().wrong_address()
    }

    /// One call at a time for each pod: the ledger shows a call only once it has a `secret_id`.
    fn reserve(&self, pod: &PodUid) -> Option<CallSlot> {
        let is_first = self.state().calling.insert(pod.clone());
        is_first.then(|| CallSlot(self.clone(), pod.clone()))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl Drop for CallSlot {
    fn drop(&mut self) {
        self.0.state().calling.remove(&self.1);
    }
}

fn another_call() -> CallError {
    CallError::Unavailable("another call of this pod is in progress".into())
}

/// The caller's pod and its AppRole, if it may have a `secret_id` and Vault can issue one.
async fn authorize(ctx: &Context, caller: &ProvenPod, from: IpAddr) -> Result<(Pod, RoleName), CallError> {
    let ports = &ctx.ports;
    if ports.issuer.usable().now_or_never().is_none() {
        return Err(CallError::Unavailable(ports.issuer.login_problem()));
    }

    let reading = permit(&ctx.caller_reads).await;
    let found = ports.feed.read(&caller.pod.namespace, &caller.pod.name).await;
    drop(reading);

    let pod = found.map_err(|error| CallError::Unavailable(error.to_string().into()))?.ok_or(CallError::Gone)?;
    let role = call::decide(caller, from, &pod, &ports.rules.borrow(), ports.clock.now())?;
    let blocked = ctx.breakers().blocked(&role, Instant::now());
    if let Some((Announcement::VaultUnavailable(cause) | Announcement::RoleRefused(_, cause), _)) = blocked {
        return Err(CallError::Unavailable(cause));
    }

    Ok((pod, role))
}

/// Returns the attempt that the init container has accepted. Its answer may still be on its way to the ledger.
async fn accepted_push(ctx: &Context, instance: &InstanceKey) -> Option<AttemptId> {
    let deadline = Instant::now() + OTHER_ANSWER_MAX;
    loop {
        let entry = ctx.ports.ledger.read(instance)?;
        if entry.accepted().is_some() || entry.unsettled().next().is_none() || deadline <= Instant::now() {
            return entry.accepted().cloned();
        }
        sleep(OTHER_ANSWER_MAX / 20).await;
    }
}

impl AdmittedCall {
    /// Pushes one `secret_id` over `connection`, and returns whether the pod accepted it.
    pub async fn deliver(self, connection: Box<dyn PodConnection>) -> bool {
        let ctx = &*self.ctx;
        let job = &self.job;
        let Turn { before_push, in_flight, asked } = self.turn;
        let mut progress = Progress::default();
        let attempted = worker::attempt(ctx, job, &mut progress, before_push, Some(connection)).await;
        drop(in_flight);

        // No status of the pod will tell more about this push. Without an answer, its secret_id is kept, unless the pod
        // has closed its call because it has accepted another one.
        let other = match self.instance.filter(|_| !progress.tokens.is_empty()) {
            Some(instance) => accepted_push(ctx, &instance).await,
            None => None,
        };
        let outcome = other.map_or(StartOutcome::Lost, |attempt| StartOutcome::Exited {
            code: 0,
            message: Some(format!("attempt={attempt}").into()),
            at: None,
            next: None,
        });
        settle::by_start_outcome(ctx, &job.key, &outcome, &mut progress.tokens).await;

        let announce = |what| ctx.announce(&job.pod, what);
        match &attempted.end {
            AttemptEnd::Vault(error) => announce(Announcement::of_vault_error(&job.role, error)),
            AttemptEnd::LedgerFull => announce(Announcement::LedgerFull),
            _ => {}
        }
        // The service may have stopped waiting.
        let _ = asked.send(attempted.asked);
        matches!(attempted.end, AttemptEnd::Settled)
    }
}
