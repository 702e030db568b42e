//! Serves pods that call for a `secret_id`. The push and the ledger are the same as for an init container, but the pod
//! opens the connection, and retries by itself.

mod listener;

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::FutureExt;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep};

pub use self::listener::CallListener;
use super::context::Context;
use super::job::{AttemptEnd, Job, Progress};
use super::ports::PodConnection;
use super::settle;
use super::worker;
use domain::announcement::Announcement;
use domain::call::{self, CallError};
use domain::ids::PodUid;
use domain::pod::StartOutcome;
use domain::proof::ProvenPod;

/// Calls at once. Each pod calls once per maximum TTL, and a call takes milliseconds.
const MAX_CALLS: usize = 64;

/// A call that brings no `secret_id` keeps its place this long. So one pod costs the API server one read a second.
const FAILURE_PAUSE: Duration = Duration::from_secs(1);

/// Passes calls to the current leadership of this replica. Clones share it.
#[derive(Clone, Default)]
pub struct Calls(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    leadership: Weak<Context>,
    calling: HashSet<PodUid>,
}

/// A call that may have a `secret_id`.
pub struct AdmittedCall {
    ctx: Arc<Context>,
    job: Job,
    _slot: CallSlot,
}

/// Released on drop.
struct CallSlot(Calls, PodUid);

impl Calls {
    pub(super) fn open(&self, ctx: &Arc<Context>) {
        self.state().leadership = Arc::downgrade(ctx);
    }

    pub(super) fn is_calling(&self, pod: &PodUid) -> bool {
        self.state().calling.contains(pod)
    }

    /// Decides on a call from the address `from`. Asks Vault for nothing.
    pub async fn admit(&self, caller: &ProvenPod, from: IpAddr) -> Result<AdmittedCall, CallError> {
        let ctx = self.state().leadership.upgrade().filter(|ctx| ctx.leads()).ok_or(CallError::NotLeading)?;
        let slot = self.reserve(&caller.pod.uid).filter(|_| !ctx.in_flight.are_full());
        let slot = slot.ok_or_else(|| CallError::Unavailable("too many deliveries or calls are under way".into()))?;
        match job(&ctx, caller, from).await {
            Ok(job) => Ok(AdmittedCall { ctx, job, _slot: slot }),
            Err(error) => {
                if let CallError::Pod(refusal) = &error {
                    ctx.ports.announcer.announce(&caller.pod, Announcement::PodRefused(refusal.clone()));
                }
                sleep(FAILURE_PAUSE).await;
                Err(error)
            }
        }
    }

    /// One call at a time for each pod: the ledger shows a call only once it has a `secret_id`.
    fn reserve(&self, pod: &PodUid) -> Option<CallSlot> {
        let calling = &mut self.state().calling;
        (calling.len() < MAX_CALLS && calling.insert(pod.clone())).then(|| CallSlot(self.clone(), pod.clone()))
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

async fn job(ctx: &Context, caller: &ProvenPod, from: IpAddr) -> Result<Job, CallError> {
    let ports = &ctx.ports;
    let key = call::next_key(&caller.pod.uid, ports.clock.now(), |key| ports.ledger.read(key))?;
    if ports.issuer.usable().now_or_never().is_none() {
        return Err(CallError::Unavailable(ports.issuer.login_problem()));
    }
    let found = ports.feed.read(&caller.pod.namespace, &caller.pod.name).await;
    let pod = found.map_err(|error| CallError::Unavailable(error.to_string().into()))?.ok_or(CallError::Gone)?;
    let role = call::decide(caller, from, &pod, &ports.rules.borrow())?;
    let blocked = ctx.breakers().blocked(&role, Instant::now());
    if let Some((Announcement::VaultUnavailable(cause) | Announcement::RoleRefused(_, cause), _)) = blocked {
        return Err(CallError::Unavailable(cause));
    }
    Ok(Job::new(key, &pod, role, Duration::ZERO))
}

impl AdmittedCall {
    /// Pushes one `secret_id` over `connection`, and returns whether the pod accepted it.
    pub async fn deliver(self, connection: Box<dyn PodConnection>) -> bool {
        let (ctx, job) = (&*self.ctx, &self.job);
        let (before_push, in_flight) = (ctx.before_push.acquire(), ctx.in_flight.acquire());
        let mut progress = Progress::default();
        let end = worker::attempt(ctx, job, &mut progress, before_push, Some(connection)).await.end;
        drop(in_flight);
        // No status of the pod will tell more about this push. Without an answer, its secret_id is kept.
        settle::by_fate(ctx, &job.key, &StartOutcome::Lost, &mut progress.tokens).await;
        let announce = |what| ctx.ports.announcer.announce(&job.pod, what);
        match end {
            AttemptEnd::Settled => return true,
            AttemptEnd::Vault(error) => announce(Announcement::of_vault_error(&job.role, &error)),
            AttemptEnd::LedgerFull => announce(Announcement::LedgerFull),
            _ => {}
        }
        sleep(FAILURE_PAUSE).await;
        false
    }
}
