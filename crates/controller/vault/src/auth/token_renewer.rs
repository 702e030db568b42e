//! Keeps the controller's token valid: renews it, replaces it, follows changes of the token file, and revokes replaced
//! tokens. One task sends one request at a time, so there is never more than one login in progress. It retries forever.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::lease::{self, RETRY, Step, retry_limit};
use super::login::{self, VerifiedToken};
use super::token::Token;
use crate::options::Login;
use crate::session::{Session, lookup_self};
use crate::transport::client::{Client, REQUEST_TIMEOUT};
use delivery::clock::{Clock as _, SystemClock};
use domain::backoff::{self, Backoff};
use domain::ids::Timestamp;
use domain::vault_error::VaultError;

/// How often the token file is read: mounted secrets change by a swapped symlink, which file watches miss.
const FILE_POLL_INTERVAL: Duration = Duration::from_secs(30);

const FILE_POLL_INTERVAL_WITHOUT_TOKEN: Duration = Duration::from_secs(5);

/// How often an unavailable Vault is probed, so that its return is noticed without other requests.
const PROBE_WHILE_UNAVAILABLE: Backoff = Backoff { initial: Duration::from_secs(10), max: Duration::from_secs(10) };

/// A Vault that is sealed while no pod starts is noticed before the next pod needs it.
const PROBE_INTERVAL_WHILE_USABLE: Duration = Duration::from_secs(60);

/// By then all requests with the replaced token have ended.
const REVOKE_DELAY: Duration = REQUEST_TIMEOUT.saturating_add(Duration::from_secs(1));

/// The limit for revocations at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// The part of the TTL over which replicas spread their next logins, if they logged in together.
const JITTER: f64 = 0.1;

/// If the wall clock gains more than this on the monotonic clock, the machine has slept. Less may be a step of NTP.
const SLEEP_MIN: Duration = Duration::from_secs(2);

/// The tries of one renewal or login.
#[derive(Clone, Copy)]
struct Series {
    began: Instant,
    failures: u32,
}

pub(crate) struct TokenRenewer<'a> {
    session: Arc<Session>,
    client: Arc<Client>,
    login: &'a Login,
    current: Option<VerifiedToken>,
    next: (Instant, Step),
    series: Option<Series>,
    file_due: Instant,
    probe_due: Instant,
    last_probe: Instant,
    last_clocks: (Instant, Timestamp),
    to_revoke: Vec<(Instant, Token)>,
}

impl<'a> TokenRenewer<'a> {
    pub(crate) fn new(session: Arc<Session>, client: Arc<Client>, login: &'a Login, token: VerifiedToken) -> Self {
        let now = Instant::now();
        let mut renewer = Self {
            session,
            client,
            login,
            current: None,
            next: (now, Step::Wait),
            series: None,
            file_due: now + FILE_POLL_INTERVAL,
            probe_due: now + PROBE_WHILE_UNAVAILABLE.initial,
            last_probe: now,
            last_clocks: (now, SystemClock.now()),
            to_revoke: Vec::new(),
        };

        renewer.adopt(token);
        renewer
    }

    pub(crate) async fn run(mut self, cancel: &CancellationToken) {
        let session = Arc::clone(&self.session);
        loop {
            let wake = self.wake_at();
            tokio::select! {
                () = cancel.cancelled() => break,
                () = session.token_lost.notified() => self.token_lost(),
                () = tokio::time::sleep_until(wake) => tokio::select! {
                    () = cancel.cancelled() => break,
                    () = self.work() => {}
                },
            }
        }

        self.shut_down().await;
    }

    fn wake_at(&self) -> Instant {
        let mut wake = self.probe_due;
        if self.next.1 != Step::Wait {
            wake = wake.min(self.next.0);
        }
        if matches!(self.login, Login::File(_)) {
            wake = wake.min(self.file_due);
        }

        self.to_revoke.iter().map(|(at, _)| *at).fold(wake, Instant::min)
    }

    async fn work(&mut self) {
        let now = Instant::now();
        self.catch_up_after_sleep(now);

        // The CAs that verify Vault may have changed.
        if let Some(client) = self.session.client() {
            self.client = client;
        }

        if self.next.0 <= now {
            match self.next.1 {
                Step::Renew => self.renew().await,
                Step::Replace => self.replace().await,
                Step::Wait => {}
            }
        }

        if self.file_due <= now {
            self.file_due = now + FILE_POLL_INTERVAL;
            self.check_token_file().await;
        }
        if self.probe_due <= now {
            self.probe_due = now + PROBE_WHILE_UNAVAILABLE.wait(1, rand::random());
            self.probe().await;
        }

        // Remove a token only after its revocation: this future may be dropped at any await.
        while let Some(index) = self.to_revoke.iter().position(|(at, _)| *at <= now) {
            login::revoke(&self.client, &self.to_revoke[index].1).await;
            self.to_revoke.swap_remove(index);
        }
    }

    /// The schedule counts only the time awake. After a sleep, only Vault knows how long the token has left.
    fn catch_up_after_sleep(&mut self, now: Instant) {
        let wall_clock = SystemClock.now();
        let (earlier, earlier_wall_clock) = std::mem::replace(&mut self.last_clocks, (now, wall_clock));
        if wall_clock.since(earlier_wall_clock) > now - earlier + SLEEP_MIN {
            self.next.0 = now;
        }
    }

    /// Uses the new token and schedules the revocation of the previous one.
    fn adopt(&mut self, new: VerifiedToken) {
        self.session.adopt(&new.token, &new.lease);
        if let Some(old) = self.current.replace(new)
            && old.is_own
            // A login may return the same token again.
            && !self.session.is_current(&old.token)
        {
            self.to_revoke.push((Instant::now() + REVOKE_DELAY, old.token));
        }

        self.series = None;
        self.schedule_next();
    }

    fn schedule_next(&mut self) {
        let Some(current) = &self.current else { return };
        self.next = current.lease.next(self.login.can_log_in_again());

        if self.next.1 == Step::Replace {
            let spread = current.lease.ttl().mul_f64(JITTER * rand::random::<f64>());
            // Earlier, never later: the remaining time is for retries, and an alert watches it.
            self.next.0 = (self.next.0 - spread).max(Instant::now() + lease::MIN_INTERVAL);
        }
    }

    async fn renew(&mut self) {
        let Some(current) = &mut self.current else { return };
        let series = *self.series.get_or_insert_with(|| Series { began: Instant::now(), failures: 0 });

        let error = match login::renew(&self.client, &current.token).await {
            Ok((ttl, renewable)) => {
                current.lease.renewed(Instant::now(), ttl, renewable);
                if current.lease.is_capped()
                    && !self.login.can_log_in_again()
                    && self.session.log_limit.admit("capped").is_some()
                {
                    tracing::warn!(
                        ttl_seconds = ttl.as_secs(),
                        "{} nears its maximum TTL and cannot be renewed beyond it; provide another one",
                        self.login.origin()
                    );
                }

                self.session.meter.renewal(false);
                self.session.token_renewed(&current.lease);
                self.series = None;
                self.schedule_next();
                return;
            }
            Err(error) => error,
        };
        self.session.record_outcome(Err(&error));

        let is_final = match &error {
            VaultError::Forbidden(_) => {
                let token = current.token.clone();
                if self.session.is_invalid(&self.client, &token).await {
                    self.session.meter.renewal(true);
                    return self.token_lost();
                }
                true
            }
            // E.g. "lease is not renewable" or "batch tokens cannot be renewed".
            VaultError::Rejected { .. } => true,
            _ => false,
        };
        self.renewal_failed(series, &error, is_final);
    }

    /// Schedules a retry, or ends this series of tries.
    fn renewal_failed(&mut self, mut series: Series, error: &VaultError, is_final: bool) {
        let Some(current) = &mut self.current else { return };
        series.failures += 1;

        let now = Instant::now();
        let again = now + RETRY.wait(series.failures, rand::random());
        if !is_final && again < series.began + retry_limit(current.lease.interval()) {
            self.series = Some(series);
            self.next = (again, Step::Renew);
            return;
        }

        self.session.meter.renewal(true);
        self.series = None;

        if let Some(omitted) = self.session.log_limit.admit("renewal failed") {
            tracing::warn!(cause = %error, omitted, left_seconds = current.lease.left(now).as_secs(), "the controller's Vault token was not renewed");
        }

        if is_final && self.login.can_log_in_again() {
            current.lease.cannot_be_renewed();
            self.next = (now, Step::Replace);
        } else {
            self.next = (now + lease::pause_after_failure(current.lease.left(now)), Step::Renew);
        }
    }

    /// Gets another token. The current one stays in use until the new one has passed its checks.
    async fn replace(&mut self) {
        let mut series = self.series.unwrap_or(Series { began: Instant::now(), failures: 0 });
        let error = match login::get_verified_token(&self.client, self.login).await {
            Ok(new) => return self.adopt(new),
            Err(error) => error.into_vault_error(),
        };

        series.failures += 1;
        self.series = Some(series);

        if let Some(omitted) = self.session.log_limit.admit("login failed") {
            tracing::warn!(cause = %error, omitted, "no new Vault token; trying again");
        }

        let wait = match self.login {
            // Only an operator can fix it.
            Login::Token { .. } => lease::pause_after_failure(Duration::ZERO),
            Login::File(_) => FILE_POLL_INTERVAL_WITHOUT_TOKEN,
            Login::Kubernetes { .. } => RETRY.wait(series.failures, rand::random()),
        };
        self.next = (Instant::now() + error.retry_after().map_or(wait, |asked| asked.max(wait)), Step::Replace);
    }

    /// The token is invalid, and the session has already dropped it.
    fn token_lost(&mut self) {
        // The notification may be about a token that was replaced since.
        if self.current.as_ref().is_none_or(|current| self.session.is_current(&current.token)) {
            return;
        }

        self.current = None;
        self.series = None;

        // Replicas whose tokens became invalid together must not log in at the same moment.
        self.next = (Instant::now() + backoff::VAULT.wait(1, rand::random()), Step::Replace);
    }

    /// Uses the token in the file if it changed and passes the checks.
    async fn check_token_file(&mut self) {
        let (Login::File(path), Some(current)) = (self.login, &self.current) else { return };
        let error = match login::read_token_file(path) {
            Ok(token) if token.is(&current.token) => return,
            Ok(_) => match login::get_verified_token(&self.client, self.login).await {
                Ok(new) => {
                    tracing::info!("the token in vault.tokenFile has changed and is used from now on");
                    return self.adopt(new);
                }
                Err(error) => error.into_vault_error(),
            },
            Err(error) => error,
        };

        if let Some(omitted) = self.session.log_limit.admit("token file") {
            tracing::warn!(cause = %error, omitted, "the token in vault.tokenFile cannot be used; the previous one stays in use");
        }
    }

    /// Updates the state of a Vault that no other request uses.
    async fn probe(&mut self) {
        let is_due = self.session.is_unavailable() || self.last_probe.elapsed() >= PROBE_INTERVAL_WHILE_USABLE;
        let Some(current) = self.current.as_ref().filter(|_| is_due) else { return };
        self.last_probe = Instant::now();

        let token = current.token.clone();
        match lookup_self(&self.client, &token).await {
            Err(VaultError::Forbidden(_)) => {
                if self.session.is_invalid(&self.client, &token).await {
                    self.token_lost();
                }
            }
            outcome => self.session.record_outcome(outcome.as_ref().map(|_| ())),
        }
    }

    /// Stops using the token and revokes the controller's own tokens.
    async fn shut_down(mut self) {
        self.session.close();
        if let Some(current) = self.current.take()
            && current.is_own
        {
            self.to_revoke.push((Instant::now(), current.token));
        }

        let all = self.to_revoke.iter().map(|(_, token)| login::revoke(&self.client, token));
        // Tokens that are not revoked by then expire.
        let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, futures::future::join_all(all)).await;
    }
}

#[cfg(test)]
mod tests;
