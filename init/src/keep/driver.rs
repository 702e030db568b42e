//! Runs the machine: performs its actions, and brings it the answers, the time and SIGTERM. It decides nothing.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use references::summary::Summary;
use tokio::signal::unix::Signal;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::decisions::{Machine, Settings, UNUSABLE_PAUSE};
use super::events::{Action, Event, Exit, Loss, Notice};
use super::on_change::application::Observation;
use super::on_change::driver::ChangeDriver;
use super::report::sender::ReportSender;
use super::report::summary_log::SummaryLog;
use super::report::warnings::ValueWarnings;
use super::report::written_secrets::WrittenSecrets;
use super::secrets::container_starts::ContainerStarts;
use super::secrets::driver::{Finished, Read, SecretDriver, VersionChange};
use super::secrets::edits::Edits;
use super::secrets::refresh::Refresh;
use super::secrets::repeats::Repeats;
use super::secrets::schedule::{Outcome, SecretAction, SecretEvent, SecretNotice};
use super::token::requests::{self, Role, TokenRequest};
use super::token::store::TokenStore;
use super::token::vault_ca;
use super::token::{REQUEST_MAX, Request, TokenId};
use crate::clock::{Clocks, Time};
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::{restart_mark, token_file};
use crate::login::Login;
use crate::{entropy, log};

/// The annotation vault-refresh is read this often. inotify would take one of the 128 instances that a user has on the
/// whole node. The clocks are read too, because timers stand still while the node is suspended.
const SLEEP_MAX: Duration = Duration::from_millis(250);

type End = ControlFlow<Result<(), ExitError>>;

struct Driver {
    context: Arc<Context>,
    login: Login,
    machine: Machine,
    tokens: TokenStore,
    secrets: Option<SecretDriver>,
    edits: Edits,
    refresh: Refresh,
    repeats: Repeats,
    container_starts: ContainerStarts,
    changes: ChangeDriver,
    reports: ReportSender,
    warnings: ValueWarnings,
    summary_log: SummaryLog,
    written_secrets: WrittenSecrets,
    role: Arc<Role>,
    requests: JoinSet<Result<Event, ExitError>>,
    stop: watch::Sender<bool>,
    now: Clocks,
    last_step: Time,
}

/// Runs until SIGTERM, or until there is no token and no way to get one.
pub(crate) async fn run(context: Arc<Context>, login: Login, mut sigterm: Signal) -> Result<(), ExitError> {
    let config = &context.config;
    let settings = Settings {
        can_call: login.can_repeat(),
        revokes: config.revoke_token,
        check_interval: config.check_interval,
        refresh_interval: context.refresh_interval(),
    };
    if !settings.can_call {
        log::debug("There is no volume at IDENTITY_PATH: the token is renewed, but cannot be replaced.");
    }

    let now = Clocks::read();
    let (mut tokens, saved) = TokenStore::open(Arc::clone(&context), now)?;
    let role = Arc::new(Role::default());
    if token_file::read_uses(&config.credentials_path).is_some() {
        role.note_uses(true);
        log::warning(
            "The role has token_num_uses. Each renewal and each read costs one, so tokens and dynamic credentials are \
             replaced sooner. Set it to 0.",
        );
    }

    let current = tokens.id_in_file();
    // Before the secrets, because the init container's token owns their leases.
    let first_event = tokens.new_token(now.boot).map_or(Event::Tick, Event::NewToken);
    let secrets = context.plan.clone().map(|plan| SecretDriver::open(&context, plan, &tokens, now)).transpose()?;
    let (secrets, sources) = secrets.unzip();

    let seed = entropy::random().unwrap_or(0);
    let mut machine = Machine::new(settings, saved, current, sources.unwrap_or_default(), now.boot, seed);
    if context.restarts_on_change() && restart_mark::has_init_container_run(&context.directory) {
        machine.release_unused();
        if let Some(secrets) = &secrets {
            secrets.histories().forget_earlier_values();
        }
    }

    let volumes = secrets.as_ref().map(SecretDriver::volumes);
    tokio::spawn(vault_ca::follow(Arc::clone(&context)));

    let mut driver = Driver {
        changes: ChangeDriver::open(Arc::clone(&context), volumes, seed)?,
        reports: ReportSender::new(Arc::clone(&context), seed),
        warnings: ValueWarnings::default(),
        summary_log: SummaryLog::default(),
        written_secrets: WrittenSecrets::default(),
        refresh: Refresh::new(&context),
        repeats: Repeats::default(),
        container_starts: ContainerStarts::default(),
        edits: Edits::open(context.plan.as_deref())?,
        context,
        login,
        machine,
        tokens,
        secrets,
        role,
        last_step: now.boot,
        requests: JoinSet::new(),
        stop: watch::Sender::new(false),
        now,
    };

    if let ControlFlow::Break(result) = driver.step_machine(first_event, Clocks::read()) {
        return result;
    }

    // Until this file exists, a new start releases the unused leases again. No read has run yet.
    driver.changes.application.save()?;

    let mut event = Event::Tick;
    loop {
        if let ControlFlow::Break(result) = driver.handle(event) {
            return result;
        }
        event = driver.next_event(&mut sigterm).await?;
    }
}

impl Driver {
    async fn next_event(&mut self, sigterm: &mut Signal) -> Result<Event, ExitError> {
        let of_others = [
            self.changes.wake_at(self.last_step),
            self.reports.wake_at(self.last_step),
            self.edits.wake_at(),
            self.container_starts.wake_at,
            self.summary_log.wake_at(),
            self.machine.current().and(self.secrets.as_ref()).and_then(|secrets| secrets.revocations.wake_at()),
        ];

        let of_others = of_others.into_iter().flatten().filter(|_| !*self.stop.borrow());
        let wake_at = of_others.chain(self.machine.wake_at()).min().unwrap_or(Duration::MAX);
        loop {
            let now = Clocks::read();
            let earlier = std::mem::replace(&mut self.now, now);
            if now.wall_jumped_since(earlier) {
                return Ok(Event::ClockJumped);
            }

            if self.refresh.step(now.boot) {
                self.secrets.iter_mut().for_each(|secrets| secrets.revocations.refresh(now.boot));
                self.repeats.on_refresh(now.boot);
                self.summary_log.on_refresh(now.boot);
                return Ok(Event::Refresh);
            }

            if self.secrets.as_ref().is_some_and(|secrets| self.written_secrets.step(secrets.volumes())) {
                return Ok(Event::Tick);
            }

            if let Some(source) = self.repeats.take(now.boot) {
                return Ok(Event::Secret(SecretEvent::MayBeStale(source)));
            }

            let wake_at =
                [self.refresh.wake_at(), self.repeats.wake_at()].into_iter().flatten().fold(wake_at, Time::min);
            let Some(wait) = wake_at.checked_sub(now.boot) else { return Ok(Event::Tick) };
            tokio::select! {
                _ = sigterm.recv() => {
                    self.stop.send_replace(true);
                    return Ok(Event::Stop);
                }
                Some(ended) = self.requests.join_next() => return ended.map_err(|_| ExitError::panicked())?,
                Some(ended) = async { self.secrets.as_mut()?.next_event().await } => {
                    let finished = ended.map_err(|_| ExitError::panicked())?;
                    return Ok(self.on_finished(finished));
                }
                Some(ended) = self.reports.next_answer() => {
                    if let Some(answer) = ended.map_err(|_| ExitError::panicked())? {
                        self.changes.on_controller_answered(answer, Clocks::read().boot);
                    }
                    return Ok(Event::Tick);
                }
                Some(ended) = self.changes.next_answer() => {
                    return ended.map(|()| Event::Tick).map_err(|_| ExitError::panicked());
                }
                () = sleep(wait.min(SLEEP_MAX)) => {}
            }
        }
    }

    fn on_finished(&mut self, finished: Finished) -> Event {
        if let Some(token) = finished.accepted_token {
            self.machine.token_accepted(token, Clocks::read().boot);
        }

        if finished.version_change == VersionChange::Older {
            self.warnings.on_rollback(self.last_step);
        }

        if let SecretEvent::Read(source, outcome) = finished.event {
            self.repeats.on_read_finished(source, finished.version_change == VersionChange::Newer);

            if let Outcome::Delivered(_) = outcome {
                self.container_starts.on_written(source);
                self.warnings.check_certificates(source, finished.expired_certificates, self.last_step);
            }

            if !matches!(outcome, Outcome::Failed(_)) {
                self.warnings.set_refused_value(source, finished.refused_value);
            }

            self.on_read(finished.observation);
        }

        Event::Secret(finished.event)
    }

    fn handle(&mut self, event: Event) -> End {
        let now = Clocks::read();
        for event in self.tokens.new_token(now.boot).map(Event::NewToken).into_iter().chain([event]) {
            self.step_machine(event, now)?;
        }
        if self.secrets.as_ref().is_some_and(SecretDriver::needs_save) {
            self.save_secrets(now);
        }

        if *self.stop.borrow() {
            return End::Continue(());
        }

        if let Some(volumes) = self.secrets.as_ref().map(SecretDriver::volumes)
            && self.edits.step(volumes, now.boot)
        {
            self.on_read(None);
        }

        // The reads above have started with the hold. A later time keeps them from counting for a restart.
        let now = Clocks::read();
        self.last_step = now.boot;

        match self.step_application(now) {
            Ok(events) => events.into_iter().try_for_each(|event| self.step_machine(event, now))?,
            Err(exit) => {
                // Otherwise the next start would repeat the reads of this round.
                self.save_secrets(now);
                return End::Break(Err(exit));
            }
        }

        let health = self.changes.health(&self.machine, now.boot);
        let warnings = self.warnings.current(self.edits.has_refused_one() || self.changes.has_refused_edit(), now.boot);
        self.reports.step(health, warnings, self.changes.needs_rollout(), now.boot);
        self.check_certificates(now.boot);
        self.log_summary(now);
        End::Continue(())
    }

    fn save_secrets(&mut self, now: Clocks) {
        if let Some(secrets) = &mut self.secrets {
            secrets.save(self.machine.secrets().records().to_vec(), &self.context, &self.tokens, now);
        }
    }

    /// A check sends no token, but Vault's address comes with one.
    fn check_certificates(&mut self, now: Time) {
        let Some(token) = self.machine.current() else { return };
        while let Some(check) = self.secrets.as_mut().and_then(|secrets| secrets.revocations.start_next(now)) {
            let request = self.request(token, REQUEST_MAX);
            if let Some(secrets) = &mut self.secrets {
                secrets.check_certificate(check, request);
            }
        }
    }

    fn log_summary(&mut self, now: Clocks) {
        let Some(secrets) = &self.secrets else { return };
        let awaits_check = self.machine.secrets().awaits_check() || secrets.revocations.awaits_check();
        let has_checked = !awaits_check && !self.role.has_limited_uses();

        // Otherwise one summary could have a new version before its reload is due, and prove a rotation.
        let may_need_reaction = secrets.has_unreported_write() && self.context.config.on_change.is_some();
        let summary = Summary {
            awaits_reaction: self.changes.application.is_outdated() || may_need_reaction,
            refresh: self.refresh.started_for.filter(|_| has_checked),
            written: self.written_secrets.describe(secrets.volumes()),
            ..Summary::default()
        };
        self.summary_log.step(&summary, secrets, &self.machine, now);
    }

    fn step_application(&mut self, now: Clocks) -> Result<Vec<Event>, ExitError> {
        let Some(volumes) = self.secrets.as_ref().map(SecretDriver::volumes) else { return Ok(Vec::new()) };
        let mut events = self.changes.step(&self.machine, volumes, now)?;
        let up_to_date = self.container_starts.step(volumes, self.machine.secrets().replaced(), now.boot);
        events.extend(up_to_date.into_iter().map(Event::Reloaded));
        Ok(events)
    }

    /// A read of a secret, or an edit of an object, may have changed the files.
    fn on_read(&mut self, observation: Option<Observation>) {
        let Some(volumes) = self.secrets.as_ref().map(SecretDriver::volumes) else { return };
        self.changes.application.on_read(observation, Some(volumes));
    }

    fn step_machine(&mut self, event: Event, now: Clocks) -> End {
        self.machine.step(event, now.boot).into_iter().try_for_each(|action| self.perform(action, now))
    }

    fn perform(&mut self, action: Action, now: Clocks) -> End {
        match action {
            Action::Ask(id, Request::Renew, limit) => {
                self.spawn(id, limit, move |request| async move { Event::Answered(id, request.renew().await) });
            }
            Action::Ask(id, Request::Lookup, limit) => {
                self.spawn(id, limit, move |request| async move { Event::Answered(id, request.lookup().await) });
            }
            Action::Revoke(id, limit) => self.spawn(id, limit, move |request| async move {
                Event::RevokeEnded { id, is_revoked: request.revoke().await }
            }),
            Action::Release(id) => {
                let request = TokenRequest { name: "a token from before the restart", ..self.request(id, REQUEST_MAX) };
                tokio::spawn(Box::pin(request.revoke()));
            }
            Action::Call(limit) => self.spawn_login(limit),
            Action::Remove(id, loss) => match self.tokens.remove(id) {
                Ok(true) => log_removal(loss),
                Ok(false) => {}
                // `ready` would pass with the dead token, but a container that has exited is not ready.
                Err(failure) => return End::Break(Err(failure)),
            },
            Action::Save(records) => {
                self.role.note_uses(records.iter().any(|record| record.uses_left.is_some()));
                if let Err(failure) = self.tokens.save(&records, now) {
                    log::error(&format!("{} If `keep` restarts, replaced tokens will expire.", failure.what));
                }
            }
            Action::Secret(action) => self.perform_for_secrets(action, now),
            Action::Log(notice) => log_notice(notice),
            Action::Exit(Exit::Stopped) => return End::Break(Ok(())),
            Action::Exit(Exit::NoToken) => {
                let path = self.context.config.credentials_path.join(token_file::NAME);
                let why = self.tokens.read_file().err().map_or_else(|| "it has expired".to_owned(), |e| e.to_string());
                return End::Break(Err(ExitError::new(
                    Cause::NoToken,
                    format!("Cannot use {}: {why}.", path.display()),
                )));
            }
        }

        End::Continue(())
    }

    fn perform_for_secrets(&mut self, action: SecretAction, now: Clocks) {
        let Some(mut secrets) = self.secrets.take() else { return };
        match action {
            SecretAction::Read(source, token, limit) => {
                self.repeats.on_read_started(source, now.boot);
                let expires = self.machine.secrets().expires(source);
                let read = Read { source, token, expires, holds_back: self.changes.holds_back(now.boot) };
                secrets.read(read, self.request(token, limit));
            }
            SecretAction::Renew(source, lease, token, limit) => {
                secrets.renew(source, lease, self.request(token, limit));
            }
            SecretAction::Check(source, lease, token, limit) => {
                secrets.check(source, lease, self.request(token, limit));
            }
            SecretAction::Revoke(source, lease, token) => {
                secrets.revoke(source, lease, self.request(token, REQUEST_MAX));
            }
            SecretAction::Save(records) => secrets.save(records, &self.context, &self.tokens, now),
            // Only the controller limits how often a pod gets a token.
            SecretAction::Log(_, SecretNotice::ShortMaxTtl) if matches!(self.login, Login::ServiceAccount(_)) => {}
            SecretAction::Log(source, notice) => secrets.log(source, notice),
        }

        self.secrets = Some(secrets);
    }

    fn spawn_login(&mut self, limit: Duration) {
        match &self.login {
            Login::AppRole(handler) => {
                self.requests.spawn(requests::call(Arc::clone(handler), limit, self.stop.subscribe()))
            }
            Login::ServiceAccount(login) => self.requests.spawn(Box::pin(requests::log_in(Arc::clone(login), limit))),
        };
    }

    fn spawn<F>(&mut self, id: TokenId, limit: Duration, send: impl FnOnce(TokenRequest) -> F)
    where
        F: Future<Output = Event> + Send + 'static,
    {
        let sent = Box::pin(send(self.request(id, limit)));
        self.requests.spawn(async move { Ok(sent.await) });
    }

    fn request(&self, id: TokenId, limit: Duration) -> TokenRequest {
        TokenRequest {
            context: Arc::clone(&self.context),
            role: Arc::clone(&self.role),
            vault_addr: self.tokens.vault_addr().to_owned(),
            token: self.tokens.secret(id).expect("the machine uses only tokens that it has not dropped").clone(),
            name: if self.machine.current() == Some(id) { "the token" } else { "a replaced token" },
            deadline: Instant::now() + limit,
        }
    }
}

fn log_removal(loss: Loss) {
    let cause = match loss {
        Loss::Expired => "The token has expired, and there is no new one yet.",
        Loss::Revoked => "Vault no longer accepts the token: it was revoked, or has expired.",
        Loss::Unusable => {
            "Vault does not accept the token from this pod. Either it was revoked, or Vault sees an address that is not \
             in the binding's tokenCIDRs or the role's token_bound_cidrs, as behind a proxy or NAT."
        }
        Loss::Stopped => return,
    };
    log::error(&format!("{cause} Removed vault-token."));
}

fn log_notice(notice: Notice) {
    match notice {
        Notice::MayNotRenew => log::error(
            "The token may not renew itself, so it lasts only for its current lease. It needs the permission `update` on \
             auth/token/renew-self, which the policy `default` has: check token_no_default_policy of the pod's role.",
        ),
        Notice::CallsPaused => log::error(&format!(
            "A new token does not help, so the next call is in {} minutes. Fix the cause, and delete the pod.",
            UNUSABLE_PAUSE.as_secs() / 60
        )),
        Notice::ReplacedTokenEnded => log::debug("A replaced token has expired or was revoked."),
    }
}
