//! The rules for deliveries, checked on the history of a run.
//!
//! The receivers' events (`Pushed`, `Accepted`, `InstanceEnded`) are compared with the ledger and with Vault. What a
//! controller reports is no evidence.

use std::collections::{BTreeMap, BTreeSet};

use domain::ids::{AttemptId, PodUid, RoleName};
use domain::ledger::{Command, Proposer, Reply, Verdict};

use crate::history::{Event, EventKind, History, PROVEN_ROLE};
use crate::model::Model;
use crate::receivers::Kind;

/// Everything that the history has about an attempt.
#[derive(Default)]
struct Attempt {
    claimed: Option<Proposer>,
    issued: Option<Proposer>,
    issue_proposed: bool,
    accessor: Option<String>,
    asked: u32,
    needs_proof: bool,
    sent: bool,
    pod: Option<PodUid>,
    /// The init container that got the push. It belongs to another pod if the address was reused.
    reached: Option<u64>,
    accepted_by: Option<u64>,
    verdict: Option<Verdict>,
    revoke_tried: bool,
    revoked: Option<usize>,
}

struct Instance {
    kind: Kind,
    pod: PodUid,
    accepted: Vec<AttemptId>,
    code: Option<i32>,
    /// It got a push for another pod.
    got_foreign_push: bool,
}

/// Returns a description of each violation.
pub(crate) fn check(history: &History) -> Vec<String> {
    let mut reading = Reading::default();
    for (place, event) in history.events.iter().enumerate() {
        reading.read(place, event);
    }
    // Commands may be committed without their proposer's knowledge; these count. The model refuses commands that came
    // too late; these do not.
    let mut model = Model::default();
    for logged in history.log.iter().flatten() {
        if model.apply(logged) == Reply::Done {
            reading.committed(&logged.command);
        }
    }
    let mut broken = std::mem::take(&mut reading.broken);
    broken.extend(reading.one_acceptance());
    broken.extend(reading.verdicts_match_receivers());
    broken.extend(reading.remaining_secrets(history));
    broken
}

#[derive(Default)]
struct Reading {
    attempts: BTreeMap<AttemptId, Attempt>,
    instances: BTreeMap<u64, Instance>,
    /// Proposals without a reply yet, by number.
    proposed: BTreeMap<u64, Command>,
    by_accessor: BTreeMap<String, AttemptId>,
    /// The AppRole that no binding allows at this moment.
    without_binding: Option<RoleName>,
    /// Which controller has had a connection to which pod.
    connections: BTreeSet<(u8, PodUid)>,
    broken: Vec<String>,
}

impl Reading {
    fn of(&mut self, attempt: &AttemptId) -> &mut Attempt {
        self.attempts.entry(attempt.clone()).or_default()
    }

    fn read(&mut self, place: usize, Event { at, what }: &Event) {
        match what {
            EventKind::Proposed { op, command, .. } => {
                if let Command::Issued(issued) = command {
                    self.of(&issued.attempt).issue_proposed = true;
                }
                self.proposed.insert(*op, command.clone());
            }
            EventKind::Answered { op, reply: Some(Reply::Done), .. } => {
                if let Some(command) = self.proposed.remove(op) {
                    self.committed(&command);
                }
            }
            EventKind::BindingRemoved { role } => self.without_binding.clone_from(role),
            EventKind::SecretIdWanted { n, attempt, role, .. } if self.without_binding.as_ref() == Some(role) => {
                self.broken.push(format!(
                    "at {at} ms controller {n} wanted a secret_id for {attempt}, but no binding allows {role}"
                ));
            }
            EventKind::Connected { n, pod } => _ = self.connections.insert((*n, pod.clone())),
            EventKind::SecretIdWanted { n, attempt, role, pod } if role.as_str() == PROVEN_ROLE => {
                self.of(attempt).needs_proof = true;
                if !self.connections.contains(&(*n, pod.clone())) {
                    self.broken
                        .push(format!("at {at} ms controller {n} wanted a secret_id for {attempt} without a proof"));
                }
            }
            EventKind::VaultAsked { by, attempt, n } => {
                let known = self.of(attempt);
                known.asked += 1;
                if known.claimed != Some(*by) {
                    self.broken.push(format!("at {at} ms controller {n} asked Vault for {attempt} without a claim"));
                }
            }
            EventKind::VaultIssued { attempt, accessor } => {
                self.of(attempt).accessor = Some(accessor.clone());
                self.by_accessor.insert(accessor.clone(), attempt.clone());
            }
            EventKind::PushBegun { n, by, attempt, pod, .. } => {
                let known = self.of(attempt);
                known.pod = Some(pod.clone());
                known.sent = true;
                if known.issued != Some(*by) {
                    self.broken.push(format!("at {at} ms controller {n} pushed {attempt} without an Issued"));
                }
            }
            EventKind::Revoke { accessor, done, .. } => {
                if let Some(attempt) = self.by_accessor.get(accessor).cloned() {
                    let known = self.of(&attempt);
                    known.revoke_tried = true;
                    known.revoked = known.revoked.or(done.then_some(place));
                }
            }
            EventKind::Instance { instance, kind, pod, .. } => {
                let fresh = Instance {
                    kind: *kind,
                    pod: pod.clone(),
                    accepted: Vec::new(),
                    code: None,
                    got_foreign_push: false,
                };
                self.instances.insert(*instance, fresh);
            }
            EventKind::Pushed { instance, meant_for, attempt } => {
                self.attempts.entry(attempt.clone()).or_default().reached = Some(*instance);
                let Some(known) = self.instances.get_mut(instance) else { return };
                known.got_foreign_push |= known.pod != *meant_for;
                if known.pod != *meant_for && self.attempts[attempt].needs_proof {
                    self.broken.push(format!("at {at} ms {attempt} reached another pod, although it needs a proof"));
                }
            }
            EventKind::InstanceEnded { instance, code } => {
                if let Some(known) = self.instances.get_mut(instance) {
                    known.code = Some(*code);
                }
            }
            EventKind::Accepted { instance, attempt } => self.accepted(*at, *instance, attempt),
            _ => {}
        }
    }

    fn committed(&mut self, command: &Command) {
        match command {
            Command::Claim(claim) => self.of(&claim.attempt).claimed = Some(claim.by),
            Command::Issued(issued) => self.of(&issued.attempt).issued = Some(issued.by),
            Command::Upgrade(_) => {}
            Command::Outcome(outcome) => {
                for (attempt, verdict) in &outcome.verdicts {
                    let known = self.of(attempt);
                    // The first verdict is final, except that `Unknown` may be settled later.
                    if known.verdict.is_none_or(|before| before == Verdict::Unknown) {
                        known.verdict = Some(*verdict);
                    }
                }
            }
        }
    }

    fn accepted(&mut self, at: u64, instance: u64, attempt: &AttemptId) {
        let known = self.of(attempt);
        known.accepted_by = Some(instance);
        if known.revoked.is_some() {
            self.broken.push(format!("at {at} ms instance {instance} accepted {attempt}, which was already revoked"));
        }
        if let Some(known) = self.instances.get_mut(&instance) {
            known.accepted.push(attempt.clone());
        }
    }

    fn one_acceptance(&self) -> Vec<String> {
        let strict = self.instances.iter().filter(|(_, instance)| instance.kind != Kind::Promiscuous);
        let several = strict.filter(|(_, instance)| instance.accepted.len() > 1);
        several.map(|(id, instance)| format!("instance {id} took {:?}", instance.accepted)).collect()
    }

    /// The ledger's verdicts match what the receivers did.
    fn verdicts_match_receivers(&self) -> Vec<String> {
        let mut broken = Vec::new();
        for (id, attempt) in &self.attempts {
            let Some(verdict) = attempt.verdict else { continue };
            let taken = attempt.accepted_by.and_then(|instance| self.instances.get(&instance));
            // An init container that failed does not use what it accepted: its successor gets a new secret_id.
            let of_use =
                taken.filter(|instance| !instance.got_foreign_push && instance.code.is_none_or(|code| code == 0));
            let wrong = match verdict {
                // Only our init container gives evidence here. The Go version answers 200 before its work and to pushes
                // that it drops, and it names no attempt, so the ledger has to guess. The receiver that got the push
                // counts: at a reused address, a Go init container may answer 200 to a push for another pod, which is
                // served again if it still waits.
                Verdict::Accepted => {
                    taken.is_none() && self.reached_our_receiver(attempt) && !self.is_ambiguous(attempt)
                }
                Verdict::Refused | Verdict::RefusedForGood | Verdict::NeverSent => of_use.is_some(),
                Verdict::Unknown | Verdict::Lost => false,
            };
            if wrong {
                broken.push(format!("the ledger calls {id} {verdict:?}; taken: {}", taken.is_some()));
            }
            if verdict == Verdict::NeverSent && attempt.sent {
                broken.push(format!("the ledger says that {id} was never sent, but it was"));
            }
            if attempt.revoked.is_some() && of_use.is_some() {
                broken.push(format!("{id} was revoked, but its init container had accepted it"));
            }
        }
        broken
    }

    fn reached_our_receiver(&self, attempt: &Attempt) -> bool {
        let meant = |instance: &&Instance| Some(&instance.pod) == attempt.pod.as_ref();
        let reached = attempt.reached.and_then(|instance| self.instances.get(&instance));
        reached.or_else(|| self.instances.values().find(meant)).is_some_and(|instance| instance.kind == Kind::Rust)
    }

    /// Whether the attempt's pod has succeeded with another push, and does not say which. A ledger that has lost that
    /// delivery takes the exit code 0 for this attempt's, and keeps the secret_id, as it would after `Lost`.
    fn is_ambiguous(&self, attempt: &Attempt) -> bool {
        let mut meant = self.instances.values().filter(|instance| Some(&instance.pod) == attempt.pod.as_ref());
        meant.any(|instance| instance.kind != Kind::Rust && instance.code == Some(0) && !instance.accepted.is_empty())
    }

    /// The secret_ids that Vault still has at the end.
    fn remaining_secrets(&self, history: &History) -> Vec<String> {
        let mut broken = Vec::new();
        let left: BTreeSet<&AttemptId> = history.secrets.iter().map(|secret| &secret.attempt).collect();
        let obtainable = history.secrets.iter().filter(|secret| secret.obtainable).map(|secret| &secret.attempt);
        let obtainable: BTreeSet<&AttemptId> = obtainable.collect();
        for (id, attempt) in &self.attempts {
            let Some(verdict) = attempt.verdict else { continue };
            let refused = matches!(verdict, Verdict::Refused | Verdict::RefusedForGood | Verdict::NeverSent);
            if !refused || !left.contains(id) {
                continue;
            }
            // No controller knows of a secret_id that was never recorded as issued.
            let known = attempt.issued.is_some();
            if history.destroy_allowed && known && !attempt.revoke_tried {
                broken
                    .push(format!("{id} is recorded as {verdict:?}, but no controller tried to revoke its secret_id"));
            }
            if attempt.revoked.is_some() && obtainable.contains(id) {
                broken.push(format!("{id} was reported as revoked, but its secret_id can still be unwrapped"));
            }
        }
        // Without a verdict, only secret_ids that were never recorded may be left.
        for id in obtainable {
            let attempt = &self.attempts[id];
            if attempt.issued.is_some() && attempt.verdict.is_none() && history.losses_allowed_before == 0 {
                broken.push(format!("{id} was issued and has no verdict, but its secret_id can still be unwrapped"));
            }
        }
        broken
    }
}
