//! Reads all sources of a plan side by side, and tries again while Vault is unavailable.
//!
//! A source that was read is never requested again: that would create a second lease.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use super::error::ReadError;
use super::lifetime::Lifetime;
use super::mounts::Mounts;
use super::request::Mount;
use super::source::read;
use super::values::Values;
use crate::clock::{Clocks, FOREVER};
use crate::exit::{Cause, ExitError};
use crate::log;
use crate::net::budget::{Budget, Reservation};
use crate::secrets::plan::Plan;
use crate::secrets::tree::TOTAL_BYTES_MAX;
use crate::vault::{GracePeriod, Retries, Secret, Vault, VaultError};

/// The requests that one pod has in progress. The secrets of most pods then take one round trip. Each connection costs a
/// TLS handshake, and a thousand pods may start at once.
const CONNECTIONS_MAX: usize = 12;

/// The limit for one try. A cloud provider may need many seconds to create credentials.
const TRY_MAX: Duration = Duration::from_secs(30);

/// How long the other sources are still read after a failure, so that one message names all wrong references.
const AFTER_FAILURE_MAX: Duration = Duration::from_secs(3);

/// How long running requests get after a failure. Vault revokes only finished leases with their token.
const FINISH_MAX: Duration = Duration::from_secs(3);

pub(crate) struct Fetched {
    /// An index into [`Plan::sources`].
    pub(crate) source: usize,
    pub(crate) values: Values,
    pub(crate) lifetime: Lifetime,
    /// Just before the request.
    pub(crate) asked: Clocks,
    _reservation: Reservation,
}

/// What all requests share.
struct Shared {
    plan: Arc<Plan>,
    token: Secret,
    mounts: Mounts,
    budget: Budget,
    deadline: Instant,
    stop: watch::Sender<bool>,
    tries: AtomicUsize,
}

pub(crate) struct Reader {
    shared: Arc<Shared>,
    /// It has no connection, and is only copied.
    template: Vault,
    idle: Vec<Vault>,
    running: JoinSet<(Vault, usize, Result<Fetched, ReadError>)>,
    answers: Vec<Fetched>,
    /// Each has the index of its source.
    failures: Vec<(usize, ReadError)>,
}

/// Starts the handshakes for reading this many sources, so that they overlap with the login.
pub(crate) fn open_connections(vault: &mut Vault, sources: usize) {
    vault.open_spares(sources.min(CONNECTIONS_MAX).saturating_sub(1));
}

impl Reader {
    /// `vault` has the connection of the login, and those of [`open_connections`].
    pub(crate) fn new(plan: Arc<Plan>, vault: Vault, token: Secret, deadline: Instant) -> Self {
        let mounts = Mounts::default();
        let budget = Budget::new(TOTAL_BYTES_MAX);
        let stop = watch::Sender::new(false);
        Self {
            shared: Arc::new(Shared { plan, token, mounts, budget, deadline, stop, tries: AtomicUsize::new(0) }),
            template: vault.another(),
            idle: vault.into_pool(),
            running: JoinSet::new(),
            answers: Vec::new(),
            failures: Vec::new(),
        }
    }

    /// Returns the answers and the messages of the failures, in the order of the sources. If it is cancelled,
    /// [`Reader::finish`] still has all answers.
    pub(crate) async fn read_all(&mut self) -> Result<(&[Fetched], Vec<String>), ExitError> {
        let mut waiting = 0..self.shared.plan.sources.len();
        let mut give_up_at = Instant::now() + FOREVER;
        loop {
            for source in waiting.by_ref().take(CONNECTIONS_MAX - self.running.len()) {
                let shared = Arc::clone(&self.shared);
                let mut vault = self.vault();
                self.running.spawn(async move {
                    let answer = shared.read_with_retries(&mut vault, source).await;
                    (vault, source, answer)
                });
            }

            let Ok(Some(stored)) = timeout_at(give_up_at, self.next()).await else { break };
            stored?;

            if !self.failures.is_empty() {
                self.shared.stop.send_replace(true);
                give_up_at = give_up_at.min(Instant::now() + AFTER_FAILURE_MAX);
            }
        }

        self.answers.sort_unstable_by_key(|answer| answer.source);
        // The first sentence of the message must be the cause, and not an outage that another source was waiting for.
        self.failures.sort_unstable_by_key(|(source, error)| (error.is_outage(), *source));
        Ok((&self.answers, self.failures.drain(..).map(|(_, error)| error.text).collect()))
    }

    pub(crate) async fn mounts(&self) -> Vec<Mount> {
        self.shared.mounts.all().await
    }

    /// Each may have cost the token a use.
    pub(crate) fn tries(&self) -> usize {
        self.shared.tries.load(Ordering::Relaxed)
    }

    /// Starts no further try, and waits for the running ones. Returns all answers, and a client for more requests.
    pub(crate) async fn finish(mut self) -> (Vec<Fetched>, Vault) {
        self.shared.stop.send_replace(true);
        let _ = timeout(FINISH_MAX, async { while self.next().await.is_some() {} }).await;
        let vault = self.vault();
        (self.answers, vault)
    }

    /// Waits for one request, and stores its result. `None`: no request runs.
    async fn next(&mut self) -> Option<Result<(), ExitError>> {
        let Ok((vault, source, answer)) = self.running.join_next().await? else {
            return Some(Err(ExitError::panicked()));
        };
        self.idle.push(vault);

        match answer {
            Ok(answer) => self.answers.push(answer),
            // Further reads could only repeat this error.
            Err(error) if error.is_over_budget => return Some(Err(ExitError::new(Cause::Secret, error.text))),
            Err(error) => self.failures.push((source, error)),
        }

        Some(Ok(()))
    }

    fn vault(&mut self) -> Vault {
        self.idle.pop().unwrap_or_else(|| self.template.another())
    }
}

impl Shared {
    async fn read_with_retries(&self, vault: &mut Vault, index: usize) -> Result<Fetched, ReadError> {
        let mut stop = self.stop.subscribe();
        let mut earlier = None;
        let mut retries = Retries::until(self.deadline);
        loop {
            self.tries.fetch_add(1, Ordering::Relaxed);
            let asked = Clocks::read();
            let limit = self.deadline.min(Instant::now() + TRY_MAX);
            let error = match read(vault, &self.token.0, &self.plan, index, &self.mounts, &self.budget, limit).await {
                Ok((values, lifetime, reservation)) => {
                    return Ok(Fetched { source: index, values, lifetime, asked, _reservation: reservation });
                }
                Err(error) => error,
            };

            let wait = if error.is_token_refused {
                retries.wait_within(GracePeriod::RESTARTED_NODE)
            } else {
                error.vault.as_ref().and_then(|error| retries.wait_after(error))
            };

            // With LOG_LEVEL=error, the log would otherwise be empty until TIMEOUT.
            let log = if earlier.is_none() && !error.is_token_refused { log::error } else { log::debug };

            // The earlier error says more than a timeout.
            let error = earlier.filter(|_| matches!(error.vault, Some(VaultError::Timeout(_)))).unwrap_or(error);
            let Some(wait) = wait else { return Err(error) };
            log(&format!("{} Trying again in {wait:?}.", error.text));

            if timeout(wait, stop.wait_for(|stop| *stop)).await.is_ok() {
                return Err(error);
            }

            earlier = Some(error);
        }
    }
}
