//! The decisions of `keep`: an event and the time go in, and actions come out.
//!
//! A replaced token is not revoked while the application runs, because its leases depend on the token. A token that
//! does not work is removed from the file, so that `ready` fails, and so does an application that restarts.

use std::time::Duration;

use wire::report::Failure;

use super::events::{Action, Event, Exit, Loss, Notice};
use super::health::{Expiry, Health};
use super::retry::{Jitter, Retry};
use super::secrets::schedule::{Schedule, SecretAction, SourceRecord};
use super::token::{Answer, Finding, Record, Token, TokenId, Tokens};
use crate::clock::Time;
use crate::secrets::plan::Usage;

/// The tokens that are revoked at the end. Beyond them, the oldest one that is no longer renewed is left to expire.
const TOKENS_MAX: usize = 8;

/// The pod's first token, and that of the latest run of the init container.
const FIRST_TOKENS_MAX: usize = 2;

/// From the start of a call until the leader has accepted it.
const CALL_MAX: Duration = Duration::from_secs(60);

/// The pause after a new token was as unusable as the old one. Such a token cannot be revoked either.
pub(crate) const UNUSABLE_PAUSE: Duration = Duration::from_secs(3600);

/// The kubelet leaves a sidecar this long, if the application has used up the grace period.
const STOP_MAX: Duration = Duration::from_secs(2);

/// The part of [`STOP_MAX`] for a push that is under way. The rest is for revoking its token.
const STOP_PUSH_MAX: Duration = Duration::from_secs(1);

/// A busy kubelet may need this long from the exit of `keep` to its next start.
const RESTART_MAX: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    /// The pod can get a new token: with a call to the controller, or with its own login, which counts as a call.
    pub(crate) can_call: bool,
    pub(crate) revokes: bool,
    pub(crate) check_interval: Duration,
    pub(crate) refresh_interval: Duration,
}

struct Stop {
    since: Time,
    revocations: usize,
}

pub(crate) struct Machine {
    settings: Settings,
    /// The oldest first.
    tokens: Vec<Token>,
    /// The token in the file.
    current: Option<TokenId>,
    saved: Vec<Record>,
    secrets: Schedule,
    /// The time of the last step.
    now: Time,
    calls: Retry,
    calls_paused_until: Time,
    /// The last token that was in the file has never worked.
    was_unusable: bool,
    stop: Option<Stop>,
    jitter: Jitter,
    actions: Vec<Action>,
}

impl Machine {
    /// `saved`: the last [`Action::Save`] of an earlier start. `current`: which of them is in the file.
    pub(crate) fn new(
        settings: Settings,
        saved: Vec<Record>,
        current: Option<TokenId>,
        sources: Vec<SourceRecord>,
        now: Time,
        seed: u64,
    ) -> Self {
        Self {
            settings,
            tokens: saved.iter().map(|record| Token::new(*record, !sources.is_empty(), now)).collect(),
            current,
            saved,
            secrets: Schedule::new(sources, settings.refresh_interval, settings.can_call, now, seed),
            now,
            calls: Retry::default(),
            calls_paused_until: Time::ZERO,
            was_unusable: false,
            stop: None,
            jitter: Jitter(seed),
            actions: Vec::new(),
        }
    }

    pub(crate) fn current(&self) -> Option<TokenId> {
        self.current
    }

    pub(crate) fn secrets(&self) -> &Schedule {
        &self.secrets
    }

    /// Until when containers could start with the files, if `keep` exited now. `None`: it must not exit, because it would
    /// lose an answer, or because a fault lets the token or a secret expire soon.
    pub(crate) fn can_restart_until(&self, now: Time) -> Option<Time> {
        let of_token = self.tokens().current()?.health().expiry;
        let expiries = || self.secrets.expiries(self.tokens()).chain(of_token);
        let is_near = |expiry: Expiry| expiry.warn_from <= now && expiry.at < now + RESTART_MAX;
        if self.calls.is_running() || self.secrets.is_replacing() || expiries().any(is_near) {
            return None;
        }

        expiries().map(|expiry| expiry.at).min()
    }

    /// All containers have restarted, so they hold only what the files have. This must come before the first step.
    pub(crate) fn release_unused(&mut self) {
        let leases = self.secrets.release_replaced();
        let is_unused = |token: &mut Token| Some(token.id()) != self.current && !self.secrets.depends_on(token.id());
        let unused = self.tokens.extract_if(.., is_unused).filter(|token| !token.record().is_batch);
        let revocable: Vec<_> = unused.map(|token| token.id()).collect();

        for kept in &mut self.tokens {
            kept.record.is_first = Some(kept.id()) == self.current;
        }

        if !self.settings.revokes {
            return;
        }

        if let Some(token) = self.tokens().current().filter(|token| token.record.uses_left.is_none()).map(Token::id) {
            // Vault revokes the leases of a token with it.
            let others = leases.into_iter().filter(|(_, _, owner)| !revocable.contains(owner));
            self.actions
                .extend(others.map(|(source, lease, _)| Action::Secret(SecretAction::Revoke(source, lease, token))));
        }

        self.actions.extend(revocable.into_iter().map(Action::Release));
    }

    /// Vault has accepted the token for a read of a secret. A step for that read must follow.
    pub(crate) fn token_accepted(&mut self, id: TokenId, now: Time) {
        if let Some(token) = self.tokens.iter_mut().find(|token| token.id() == id) {
            token.accepted(now, self.settings.check_interval);
        }
    }

    /// `usages`: for each source.
    pub(crate) fn health(&self, usages: &[Usage]) -> Health {
        let no_token = Health { failure: Some(Failure::NoToken), ..Health::default() };
        self.tokens().current().map_or(no_token, Token::health).merge(self.secrets.health(self.tokens(), usages))
    }

    pub(crate) fn step(&mut self, event: Event, now: Time) -> Vec<Action> {
        self.now = now;
        self.apply(event, now);

        while let Some(ended) = self.tokens.iter().find(|token| self.end_of(token).is_some_and(|end| end <= now)) {
            self.lose(ended.id(), Loss::Expired, now);
        }

        self.tokens.iter_mut().for_each(Token::settle);
        let first_request = self.actions.len();

        let tokens = Tokens { all: &self.tokens, current: self.current };
        for action in self.secrets.step(tokens, self.stop.is_some(), now) {
            self.tokens.iter_mut().filter(|token| action.spends() == Some(token.id())).for_each(Token::spend_use);
            self.actions.push(Action::Secret(action));
        }

        match &self.stop {
            Some(stop) if stop.revocations > 0 => {}
            Some(stop) if self.calls.is_running() && now < stop.since + STOP_PUSH_MAX => {}
            Some(_) => self.actions.push(Action::Exit(Exit::Stopped)),
            None if self.tokens.is_empty() && !self.settings.can_call => self.actions.push(Action::Exit(Exit::NoToken)),
            None => self.start_requests(now),
        }

        self.save(first_request);
        std::mem::take(&mut self.actions)
    }

    /// Before the requests: they spend uses, and a call overwrites the only other copy of the current token.
    fn save(&mut self, first_request: usize) {
        let records: Vec<_> = self.tokens.iter().map(Token::record).collect();
        if records != self.saved {
            self.saved.clone_from(&records);
            self.actions.insert(first_request, Action::Save(records));
        }
    }

    /// When the machine needs [`Event::Tick`], unless another event comes first.
    pub(crate) fn wake_at(&self) -> Option<Time> {
        if let Some(stop) = &self.stop {
            return (stop.revocations == 0).then_some(stop.since + STOP_PUSH_MAX);
        }

        let requests = (0..self.tokens.len()).filter_map(|index| self.request_at(index));
        let ends = self.tokens.iter().filter_map(|token| self.end_of(token));
        let secrets = self.secrets.wake_at(self.tokens(), self.now);
        requests.chain(ends).chain(secrets).chain(self.next_call().map(|(at, _)| at)).min()
    }

    fn apply(&mut self, event: Event, now: Time) {
        match event {
            Event::Tick => {}
            Event::ClockJumped => {
                self.tokens.iter_mut().for_each(|token| token.ask_now(now));
                self.secrets.clock_jumped(now);
            }
            Event::Secret(event) => {
                if self.secrets.apply(event, now) {
                    self.tokens.iter_mut().for_each(|token| token.check_now(now));
                }
            }
            Event::ReadAgain(since) => self.secrets.read_again(since),
            Event::Refresh => {
                self.tokens.iter_mut().for_each(|token| token.check_now(now));
                self.secrets.refresh(now);
            }
            Event::Reloaded(source) => self.secrets.reloaded(source),
            Event::NewToken(record) => self.add(record, now),
            Event::Answered(id, answer) => self.answered(id, answer, now),
            // Also after a success: `start_requests` resets the back-off if no further token is needed.
            Event::CallEnded { retry_after } => self.calls.fail(now, retry_after, &mut self.jitter),
            Event::CallUnusable => {
                self.calls.succeed();
                self.pause_calls(now);
            }
            Event::RevokeEnded { id, is_revoked } => {
                if let Some(stop) = &mut self.stop {
                    stop.revocations -= 1;
                }
                if is_revoked {
                    self.lose(id, Loss::Stopped, now);
                }
            }
            Event::Stop if self.stop.is_some() => {}
            Event::Stop => {
                self.stop = Some(Stop { since: now, revocations: 0 });
                for record in self.tokens.iter().map(Token::record).collect::<Vec<_>>() {
                    self.revoke_if_stopping(record, now);
                }
            }
        }
    }

    fn add(&mut self, record: Record, now: Time) {
        // A token that no call has brought is from the init container. After it, the application starts.
        let is_first = !self.calls.is_running() || self.tokens.is_empty();
        let mut token = Token::new(Record { is_first, ..record }, !self.secrets.is_empty(), now);
        token.was_called_for = self.calls.is_running();
        self.tokens.iter_mut().for_each(|old| old.retry_after_call(now));

        if token.was_called_for {
            self.secrets.retry_after_call(now);
        } else {
            token.delay_first_renewal(!self.secrets.is_empty(), self.settings.check_interval, &mut self.jitter);
            self.secrets.delay_first_renewals(record.id, self.settings.check_interval);
        }

        self.tokens.push(token);
        self.current = Some(record.id);

        let first: Vec<_> = (0..self.tokens.len()).filter(|index| self.tokens[*index].record.is_first).collect();
        if first.len() > FIRST_TOKENS_MAX {
            self.tokens[first[1]].record.is_first = false;
        }

        if let Some(index) = (0..self.tokens.len()).find(|index| !self.is_renewed(*index))
            && self.tokens.len() > TOKENS_MAX
        {
            self.tokens.remove(index);
        }

        self.revoke_if_stopping(record, now);
    }

    fn answered(&mut self, id: TokenId, answer: Answer, now: Time) {
        // After `Stop`, an answer may be about a token that was just revoked.
        let Some(token) = self.tokens.iter_mut().find(|token| token.id() == id && self.stop.is_none()) else { return };
        let finding = token.answered(answer, now, self.settings.check_interval, &mut self.jitter);

        let is_current = self.current == Some(id);
        self.was_unusable &= !(is_current && token.has_worked);

        match finding {
            Some(Finding::Revoked) => self.lose(id, Loss::Revoked, now),
            Some(Finding::Unusable) => self.lose(id, Loss::Unusable, now),
            Some(Finding::MayNotRenew) if is_current => self.actions.push(Action::Log(Notice::MayNotRenew)),
            _ => {}
        }
    }

    fn lose(&mut self, id: TokenId, loss: Loss, now: Time) {
        self.tokens.retain(|token| token.id() != id || (loss == Loss::Expired && token.is_waiting()));
        if self.current != Some(id) {
            self.actions.extend((loss != Loss::Stopped).then_some(Action::Log(Notice::ReplacedTokenEnded)));
            return;
        }

        self.current = None;
        self.calls.reset_back_off();
        self.actions.push(Action::Remove(id, loss));

        // The first such token may have been revoked before its first renewal.
        if loss == Loss::Unusable {
            if self.was_unusable {
                self.pause_calls(now);
            }
            self.was_unusable = true;
        }
    }

    fn pause_calls(&mut self, now: Time) {
        self.calls_paused_until = now + UNUSABLE_PAUSE;
        self.actions.push(Action::Log(Notice::CallsPaused));
    }

    fn revoke_if_stopping(&mut self, record: Record, now: Time) {
        let Some(stop) = self.stop.as_mut().filter(|_| self.settings.revokes) else { return };

        // Vault does not store batch tokens, so it cannot revoke them.
        if record.is_batch {
            return;
        }

        stop.revocations += 1;
        self.actions.push(Action::Revoke(record.id, (stop.since + STOP_MAX).saturating_sub(now)));
    }

    fn start_requests(&mut self, now: Time) {
        for index in 0..self.tokens.len() {
            if self.request_at(index).is_some_and(|at| at <= now) {
                let (request, limit) = self.tokens[index].start_request(now);
                self.actions.push(Action::Ask(self.tokens[index].id(), request, limit));
            }
        }

        if self.needs().all(|(from, _)| now < from) {
            self.calls.reset_back_off();
        }

        if let Some((_, expires)) = self.next_call().filter(|(at, _)| *at <= now) {
            // If this call hangs, the current token or a secret may need the next one.
            let others = self.secrets.needs(self.tokens()).filter_map(|(_, expires)| expires);
            let others = others.chain(self.tokens().current().map(|token| token.lease.expires));
            let expires = others.chain(expires).filter(|at| now <= *at).min();
            self.actions.push(Action::Call(self.calls.start(now, expires, CALL_MAX)));
        }
    }

    /// Whether the application may use this token: the current one, the latest replaced one, a first one, or
    /// the owner of a lease.
    fn is_renewed(&self, index: usize) -> bool {
        let token = &self.tokens[index];
        let is_latest_replaced = self.tokens[index + 1..].iter().all(|later| Some(later.id()) == self.current);
        Some(token.id()) == self.current
            || token.record.is_first
            || is_latest_replaced
            || self.secrets.depends_on(token.id())
    }

    fn tokens(&self) -> Tokens<'_> {
        Tokens { all: &self.tokens, current: self.current }
    }

    /// A request under way may still save a token for the application's memory. The file must be removed on time.
    fn end_of(&self, token: &Token) -> Option<Time> {
        (self.current == Some(token.id()) || !token.is_waiting()).then(|| token.lease.end())
    }

    fn request_at(&self, index: usize) -> Option<Time> {
        let token = &self.tokens[index];
        let is_owner = self.secrets.depends_on(token.id());
        token.request_at(self.current == Some(token.id()) || is_owner).filter(|_| self.is_renewed(index))
    }

    /// Each reason to call the controller for a new token: from when it applies, and the expiry that the call must prevent.
    fn needs(&self) -> impl Iterator<Item = (Time, Option<Time>)> {
        let renewed = (0..self.tokens.len()).filter(|index| self.is_renewed(*index));
        // If Vault has not answered since the last call, another call would not help either.
        let may_help = self.tokens().current().is_none_or(|token| !token.was_called_for);
        let of_tokens = renewed.filter_map(move |index| {
            let token = &self.tokens[index];
            Some((token.needs_call_from(self.current == Some(token.id()), may_help)?, Some(token.lease.expires)))
        });
        of_tokens.chain(self.current.is_none().then_some((Time::ZERO, None))).chain(self.secrets.needs(self.tokens()))
    }

    fn next_call(&self) -> Option<(Time, Option<Time>)> {
        let calls = self.needs().filter_map(|(from, expires)| {
            Some((from.max(self.calls.earliest(expires)?).max(self.calls_paused_until), expires))
        });
        calls.min().filter(|_| self.settings.can_call)
    }
}
