//! What must hold in every scenario. The checks use the truth of the servers, not the state of the machine.

use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

use super::pod::Pod;
use super::scenario::{Fault, Health, Kind, secs};
use crate::clock::Time;
use crate::keep::events::{Action, Event, Notice};
use crate::keep::token::{Answer, Request, TokenId};

/// How long before an expiry the servers must work.
pub(super) const WINDOW: Duration = secs(5);

/// The longest wait after an error, and the time of a request that hangs.
pub(super) const BACK_OFF: Duration = secs(71);

/// After tokens that Vault rejects, `keep` makes no calls for this long.
const PAUSE: Duration = secs(3600);

/// How many lines of history a violation shows.
const HISTORY_MAX: usize = 40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Property {
    /// If Vault, or Vault and the controller, can be reached for 5 s before a token expires, the file has a valid one.
    ValidToken,
    /// The first and the latest replaced token are renewed while Vault allows it. All are revoked at the end.
    OldTokens,
    /// Requests have an upper rate. A cause that a new token does not fix costs one token, and is logged.
    Cost,
    /// The file does not keep a token of which `keep` can know that it does not work.
    Ready,
    /// With tolerable faults, the files always hold working credentials. With others, they do if `keep` had a way.
    ValidSecret,
    /// The leases of replaced credentials, and their tokens, are renewed while Vault allows it.
    OldLeases,
    /// New credentials and other reads have a reason.
    Reads,
    /// `ready` fails once a secret has expired. With tolerable faults, it never fails.
    SecretReady,
    /// A pod without faults reports only a change. A change, and an expiry that a fault causes, are reported in time.
    Reports,
    /// With `token_num_uses`, no last use is spent, and a new token comes in time. No other property applies then.
    Uses,
    /// A restart in place needs no server. Afterwards `keep` renews what the files have, and nothing else.
    Restart,
}

#[derive(Debug)]
pub(super) struct Violation {
    pub(super) property: Property,
    pub(super) what: String,
    pub(super) history: String,
}

#[derive(Debug)]
#[expect(dead_code, reason = "only printed")]
enum Line {
    Fault(Fault),
    Step(Event, Vec<Action>),
}

/// One series of requests: those of a token, or the calls.
#[derive(Default)]
struct Series {
    started: Option<Time>,
    request: Option<Request>,
    /// From `Retry-After`.
    asked_until: Time,
    is_denied: bool,
}

#[derive(Default)]
pub(super) struct Observer {
    pub(super) first: Option<TokenId>,
    pub(super) replaced: Option<TokenId>,
    pub(super) stopped: Option<Time>,
    pub(super) notices: Vec<Notice>,
    /// The last fault, start of `keep`, or end of a suspension.
    pub(super) changed: Time,
    /// New tokens that need no other reason: one for each cause.
    spare_tokens: u32,
    /// Whether the call under way has a reason.
    is_call_needed: bool,
    /// When `keep` last learnt that Vault rejects a token that was never renewed.
    rejected: Option<Time>,
    /// `None` stands for the calls.
    series: HashMap<Option<TokenId>, Series>,
    /// The tokens whose lease this start of `keep` has learnt from Vault.
    confirmed: HashSet<TokenId>,
    /// Without the preflight endpoint, a lost permission looks like a revocation.
    pub(super) given_up: HashSet<TokenId>,
    /// A request has failed just after the last login. For old tokens, a lasting error gets no second call.
    pub(super) failed_after_call: bool,
    steps_without_time: u32,
    history: VecDeque<(Time, Line)>,
}

impl Observer {
    pub(super) fn injected(&mut self, fault: Fault, now: Time) {
        self.note(now, Line::Fault(fault));
        self.changed = now;
        let is_harmless = matches!(fault, Fault::SetTtl(_) | Fault::Controller(_));
        self.spare_tokens += u32::from(!is_harmless);
    }

    pub(super) fn resumed(&mut self, now: Time) {
        self.changed = now;
    }

    pub(super) fn keep_started(&mut self, now: Time) {
        self.changed = now;
        self.series.clear();
        self.confirmed.clear();
        self.notices.clear();
    }

    /// Vault's last `Retry-After` for this token.
    pub(super) fn asked_until(&self, id: TokenId) -> Time {
        self.series.get(&Some(id)).map_or(Time::ZERO, |series| series.asked_until)
    }

    fn note(&mut self, now: Time, line: Line) {
        let is_same_time = self.history.back().is_some_and(|(at, _)| *at == now);
        self.steps_without_time = if is_same_time { self.steps_without_time + 1 } else { 0 };
        if self.history.len() == HISTORY_MAX {
            self.history.pop_front();
        }
        self.history.push_back((now, line));
    }
}

impl Pod {
    pub(super) fn ensure(&self, holds: bool, property: Property, what: &str) -> Result<(), Violation> {
        if holds || self.servers.scenario.uses.is_some() && property != Property::Uses {
            return Ok(());
        }
        let history = self.observer.history.iter().map(|(at, line)| format!("{at:.3?} {line:?}\n")).collect();
        Err(Violation { property, what: format!("{what}, at {:?}", self.now), history })
    }

    /// Whether a renewal would have extended the token, if `keep` had the right address and CA.
    pub(super) fn may_renew(&self, id: TokenId, at: Time) -> bool {
        let (servers, token) = (&self.servers, self.servers.token(id));
        let works = servers.outage(servers.route).is_none() && servers.has_permission && !servers.renewals_fail;
        let is_given_up = token.has_wrong_address || self.observer.given_up.contains(&id);
        works && !is_given_up && servers.scenario.kind != Kind::Batch && servers.lease(token.created, at) > WINDOW
    }

    /// Whether each call since `since` would have brought a token that works.
    pub(super) fn may_call(&self, since: Time) -> bool {
        let servers = &self.servers;
        let is_up = (servers.vault, servers.controller) == (Health::Up, Health::Up) && servers.next_call_from <= since;
        let is_paused = self.observer.rejected.is_some_and(|at| since < at + PAUSE);
        servers.scenario.settings.can_call && is_up && !servers.binds_wrong_address && !is_paused
    }

    /// The token ends at `at`: it expires, or `keep` gives it up.
    fn check_loss(&self, id: TokenId, at: Time) -> Result<(), Violation> {
        let (since, token) = (self.servers.token(id).expires - WINDOW, self.servers.token(id));
        let is_excused = token.is_revoked || token.has_wrong_address || self.observer.given_up.contains(&id);
        if self.observer.changed > since || is_excused {
            return Ok(());
        }

        let has_route = self.route == self.servers.route;
        if self.file == Some(id) {
            let had_a_way = (has_route && self.may_renew(id, at)) || self.may_call(since);
            return self.ensure(!had_a_way, Property::ValidToken, "the token in the file has expired");
        }

        // A call and the renewal after it need a window each. So does the first renewal after a call.
        let early = since - WINDOW;
        let had_route = has_route && self.servers.tokens.last().is_some_and(|last| last.created <= since);
        let may_call = self.observer.changed <= early && self.may_call(early);
        let had_a_way = had_route || (may_call && !self.observer.failed_after_call);
        let is_used = [self.observer.first, self.observer.replaced].contains(&Some(id));
        self.ensure(!(is_used && had_a_way && self.may_renew(id, at)), Property::OldTokens, "an old token has expired")
    }

    /// Nothing happens until `until`.
    pub(super) fn check_time_until(&self, until: Time) -> Result<(), Violation> {
        if self.machine.is_none() || self.observer.stopped.is_some() {
            return Ok(());
        }

        for id in [self.file, self.observer.first, self.observer.replaced].into_iter().flatten() {
            let expires = self.servers.token(id).expires;
            if self.now < expires && expires <= until {
                self.check_loss(id, expires)?;
            }
        }

        let settled = self.observer.changed + BACK_OFF;
        let Some(id) = self.file else {
            let since = settled.max(self.servers.next_call_from).max(self.now);
            return self.ensure(!self.may_call(since) || until <= since + BACK_OFF, Property::ValidToken, "no call");
        };

        let (scenario, token) = (&self.servers.scenario, self.servers.token(id));
        let dead_since = if token.has_wrong_address { token.created } else { token.expires };
        let is_clear = !scenario.has_terse_errors && !token.has_wrong_address;
        let can_know = self.servers.outage(self.route).is_none()
            && (scenario.has_preflight || is_clear || (token.was_renewed && !self.servers.renewals_fail));
        let asked_until = self.observer.asked_until(id);
        let known_at = dead_since.max(settled).max(asked_until) + scenario.settings.check_interval + WINDOW;
        self.ensure(!can_know || until <= known_at, Property::Ready, "a dead token is not noticed")
    }

    pub(super) fn check_file(&self) -> Result<(), Violation> {
        let Some(id) = self.file.filter(|_| self.machine.is_some()) else { return Ok(()) };
        let token = self.servers.token(id);
        let is_known = self.observer.confirmed.contains(&id) || self.servers.scenario.kind == Kind::Batch;
        let has_expired = !token.is_revoked && token.expires <= self.now;
        self.ensure(!(is_known && has_expired), Property::Ready, "an expired token stays in the file")
    }

    pub(super) fn check_step(&mut self, event: Event, actions: &[Action]) -> Result<(), Violation> {
        self.observer.note(self.now, Line::Step(event, actions.to_vec()));
        for property in [Property::Cost, Property::Uses] {
            self.ensure(self.observer.steps_without_time < 100, property, "the machine spins")?;
        }

        let must_name_permission = self.observe(event);
        for action in actions {
            match *action {
                Action::Ask(id, request, _) => self.check_request(Some(id), Some(request))?,
                Action::Call(_) => {
                    self.check_request(None, None)?;
                    self.observer.is_call_needed = self.needs_token();
                }
                Action::Revoke(..) => {
                    let scenario = &self.servers.scenario;
                    self.ensure(scenario.kind != Kind::Batch, Property::Cost, "a batch token is revoked")?;
                    let is_wanted = scenario.settings.revokes && self.observer.stopped.is_some();
                    self.ensure(is_wanted, Property::OldTokens, "a token in use is revoked")?;
                }
                Action::Remove(id, _) if self.observer.stopped.is_none() && self.servers.works(id, self.now) => {
                    // `keep` counts a lease from its request, so it ends a little earlier than in Vault.
                    let is_over = !self.servers.works(id, self.now + secs(1)) || self.observer.given_up.contains(&id);
                    self.ensure(is_over, Property::ValidToken, "a valid token is removed")?;
                    self.check_loss(id, self.now)?;
                }
                Action::Log(notice) => self.observer.notices.push(notice),
                _ => {}
            }
        }

        let is_named = !must_name_permission || self.observer.notices.contains(&Notice::MayNotRenew);
        self.ensure(is_named, Property::Cost, "the log does not name the missing permission")
    }

    /// Returns whether the event shows that the current token may not renew itself.
    fn observe(&mut self, event: Event) -> bool {
        let (observer, now) = (&mut self.observer, self.now);
        match event {
            Event::CallEnded { retry_after } => {
                observer.series.entry(None).or_default().asked_until = now + retry_after;
            }
            Event::CallUnusable => observer.rejected = Some(now),
            Event::Answered(id, answer) if observer.stopped.is_none() => {
                let is_just_after_login = self.servers.tokens.last().is_some_and(|last| now < last.created + WINDOW);
                let has_failed = matches!(answer, Answer::Failed { .. } | Answer::Untrusted);
                observer.failed_after_call |= has_failed && is_just_after_login && self.servers.tokens.len() > 1;

                let series = observer.series.entry(Some(id)).or_default();
                match (series.request, answer) {
                    (_, Answer::Failed { retry_after }) => series.asked_until = now + retry_after,
                    (_, Answer::Renewed { .. }) => {
                        series.is_denied = false;
                        observer.confirmed.insert(id);
                    }
                    (Some(Request::Renew), Answer::Forbidden) => series.is_denied = true,
                    (_, Answer::Forbidden) if series.is_denied && self.servers.token(id).was_renewed => {
                        observer.given_up.insert(id);
                        observer.spare_tokens += 1;
                    }
                    (_, Answer::Rejected) if !self.servers.token(id).was_renewed => observer.rejected = Some(now),
                    (_, Answer::Valid(_)) => return std::mem::take(&mut series.is_denied) && self.file == Some(id),
                    _ => {}
                }
            }
            _ => {}
        }

        false
    }

    fn check_request(&mut self, id: Option<TokenId>, request: Option<Request>) -> Result<(), Violation> {
        let series = self.observer.series.entry(id).or_default();
        let asked_until = series.asked_until.min(self.now);
        let last = std::mem::replace(series, Series { started: Some(self.now), request, asked_until, ..*series });
        let Some(last_start) = last.started else { return Ok(()) };
        self.ensure(self.now >= last_start + secs(1) / 2, Property::Cost, "two requests within half a second")?;

        // Less than half of a lease is left, so `keep` need not obey.
        let is_urgent = |id: TokenId| {
            let token = self.servers.token(id);
            token.is_revoked || token.expires + last_start <= 2 * self.now + secs(3)
        };
        let may_hurry = id.map_or_else(|| (0..self.servers.tokens.len() as u32).map(TokenId).any(is_urgent), is_urgent);
        let may_hurry = may_hurry || (id.is_none() && self.is_secret_urgent(last_start));
        self.ensure(may_hurry || self.now >= last.asked_until, Property::Cost, "Retry-After is not obeyed")
    }

    /// Whether a new token would fix something.
    fn needs_token(&self) -> bool {
        // A request that never reaches Vault does not show that the new token is as unusable as the old one.
        let can_know = self.servers.binds_wrong_address && !self.servers.renewals_untrusted;
        if can_know && self.observer.rejected.is_some_and(|at| self.now < at + PAUSE) {
            return false;
        }

        let is_ending = |id| {
            let token = self.servers.token(id);
            let has_little_left = token.expires < self.now + token.full_lease / 2;
            !self.servers.works(id, self.now) || (has_little_left && !self.may_renew(id, self.now + token.full_lease))
        };
        self.route != self.servers.route || self.file.is_none_or(|id| is_ending(id) || self.lease_needs_token(id))
    }

    pub(super) fn check_login(&mut self) -> Result<(), Violation> {
        self.observer.failed_after_call = false;
        if !self.observer.is_call_needed {
            self.ensure(self.observer.spare_tokens > 0, Property::Cost, "a new token fixes nothing")?;
            self.observer.spare_tokens = self.observer.spare_tokens.saturating_sub(1);
        }
        Ok(())
    }

    /// Two seconds after SIGTERM.
    pub(super) fn check_end(&self) -> Result<(), Violation> {
        self.ensure(self.machine.is_none(), Property::OldTokens, "`keep` has not exited")?;

        let servers = &self.servers;
        // A push after SIGTERM may have brought the right address too late.
        let had_route = servers.tokens.last().is_some_and(|last| Some(last.created) <= self.observer.stopped);
        let can_revoke = had_route && servers.outage(self.route).is_none() && servers.has_permission;
        if !can_revoke || !servers.scenario.settings.revokes || servers.scenario.kind == Kind::Batch {
            return Ok(());
        }

        let latest = (0..servers.tokens.len() as u32).rev().take(6).map(TokenId);
        let mut tokens = latest.chain(self.observer.first);
        let is_left = tokens.any(|id| servers.works(id, self.now) && !self.observer.given_up.contains(&id));
        self.ensure(!is_left, Property::OldTokens, "a token outlives the pod")
    }
}
