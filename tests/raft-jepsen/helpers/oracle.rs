//! The rules for deliveries, checked on the history of a run.
//!
//! The receivers' events (`Pushed`, `Accepted`, `InstanceEnded`) are compared with the ledger and with Vault. What a
//! controller reports is no evidence.
//!
//! *One acceptance* is not checked here, because these receivers are the suite's own. Its check is the property test
//! `one_push_at_a_time_and_one_in_total` of the real init container.

use std::collections::{BTreeMap, BTreeSet};

use domain::ids::{AttemptId, ContainerId, PodUid, RoleName};
use domain::ledger::{Command, Proposer, Reply, Verdict};

use crate::helpers::history::{Event, EventKind, History, PROVEN_ROLE};
use crate::helpers::model::Model;
use crate::helpers::receivers::Kind;

/// Everything that the history has about an attempt.
#[derive(Default)]
struct Attempt {
    claimed: Option<Proposer>,
    issued: Option<Proposer>,
    /// The place of its `Issued` among the events. A repeated one counts only if the ledger applies it.
    issue_proposed: Option<usize>,
    /// It was requested after the ledger may have forgotten deliveries.
    after_forgetting: bool,
    accessor: Option<String>,
    asked: u32,
    needs_proof: bool,
    /// The connections with the pod's proof that were open when its `secret_id` was requested.
    proven_by: BTreeSet<u64>,
    sent: bool,
    answered_200: bool,
    pod: Option<PodUid>,
    /// The run of the init container for which the ledger has its outcome.
    container: Option<ContainerId>,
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
}

/// Returns a description of each violation.
pub(crate) fn check(history: &History) -> Vec<String> {
    let mut reading = Reading::default();
    for (place, event) in history.events.iter().enumerate() {
        reading.read(place, event);
    }

    // Commands may be committed without their proposer's knowledge; these count. The model refuses commands that came
    // too late; these do not.
    for log in history.logs.values() {
        let mut model = Model::default();
        for logged in log.iter().filter(|logged| model.apply(logged) == Reply::Done) {
            reading.committed(&logged.command);
        }
    }

    let mut broken = std::mem::take(&mut reading.broken);
    broken.extend(reading.verdicts_match_receivers());
    broken.extend(reading.remaining_secrets(history));
    broken
}

#[derive(Default)]
struct Reading {
    attempts: BTreeMap<AttemptId, Attempt>,
    instances: BTreeMap<u64, Instance>,
    /// Proposals without a reply yet, by number, with their place among the events.
    proposed: BTreeMap<u64, (usize, Command)>,
    by_accessor: BTreeMap<String, AttemptId>,
    /// The AppRole that no binding allows at this moment.
    without_binding: Option<RoleName>,
    /// The open connections with a proof: the controller, and the pod that the token names.
    proven: BTreeMap<u64, (u8, PodUid)>,
    /// All storage was lost, or a leader's clock was far ahead.
    may_have_forgotten: bool,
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
                    self.of(&issued.attempt).issue_proposed.get_or_insert(place);
                }

                if let Command::Outcome(outcome) = command {
                    for (attempt, _) in &outcome.verdicts {
                        self.of(attempt).container = Some(outcome.key.container_id.clone());
                    }
                }

                self.proposed.insert(*op, (place, command.clone()));
            }
            EventKind::Answered { op, reply: Some(Reply::Done), .. } => {
                let Some((proposed_at, command)) = self.proposed.remove(op) else { return };
                if let Command::Issued(issued) = &command {
                    self.of(&issued.attempt).issue_proposed = Some(proposed_at);
                }
                self.committed(&command);
            }
            EventKind::BindingRemoved { role } => self.without_binding.clone_from(role),
            EventKind::SecretIdWanted { n, attempt, role, .. } if self.without_binding.as_ref() == Some(role) => {
                self.broken.push(format!(
                    "at {at} ms controller {n} wanted a secret_id for {attempt}, but no binding allows {role}"
                ));
            }
            EventKind::SecretIdWanted { n, attempt, role, pod } => self.wanted(*at, *n, attempt, role, pod),
            EventKind::Connected { n, connection, proven: Some(pod) } => {
                self.proven.insert(*connection, (*n, pod.clone()));
            }
            EventKind::Disconnected { connection } => _ = self.proven.remove(connection),
            EventKind::AllStorageLost | EventKind::ClockAhead { .. } => self.may_have_forgotten = true,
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
            EventKind::PushBegun { n, by, attempt, connection, pod, .. } => {
                if self.of(attempt).issued != Some(*by) {
                    self.broken.push(format!("at {at} ms controller {n} pushed {attempt} without an Issued"));
                }
                self.push_begun(*at, attempt, *connection, pod);
            }
            EventKind::PushEnded { attempt, status: Some(200), .. } => self.of(attempt).answered_200 = true,
            EventKind::Revoke { accessor, done, .. } => {
                if let Some(attempt) = self.by_accessor.get(accessor).cloned() {
                    let known = self.of(&attempt);
                    known.revoke_tried = true;
                    known.revoked = known.revoked.or(done.then_some(place));
                }
            }
            EventKind::Instance { instance, kind, pod, .. } => {
                let fresh = Instance { kind: *kind, pod: pod.clone(), accepted: Vec::new(), code: None };
                self.instances.insert(*instance, fresh);
            }
            EventKind::Pushed { instance, meant_for, attempt } => {
                self.attempts.entry(attempt.clone()).or_default().reached = Some(*instance);
                let Some(known) = self.instances.get(instance) else { return };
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

    fn wanted(&mut self, at: u64, n: u8, attempt: &AttemptId, role: &RoleName, pod: &PodUid) {
        let proofs = self.proven.iter().filter(|(_, (by, proven))| *by == n && proven == pod);
        let proven_by: BTreeSet<u64> = proofs.map(|(connection, _)| *connection).collect();
        let needs_proof = role.as_str() == PROVEN_ROLE;
        if needs_proof && proven_by.is_empty() {
            self.broken.push(format!("at {at} ms controller {n} wanted a secret_id for {attempt} without a proof"));
        }

        let after_forgetting = self.may_have_forgotten;
        let known = self.of(attempt);
        known.pod = Some(pod.clone());
        (known.needs_proof, known.proven_by, known.after_forgetting) = (needs_proof, proven_by, after_forgetting);
    }

    /// The first push uses a connection that preceded the request to Vault. A repeated one needs a new proof.
    fn push_begun(&mut self, at: u64, attempt: &AttemptId, connection: u64, pod: &PodUid) {
        let is_proven = self.proven.get(&connection).is_some_and(|(_, proven)| proven == pod);
        let known = self.of(attempt);
        let is_covered = !known.needs_proof || (is_proven && (known.sent || known.proven_by.contains(&connection)));
        known.sent = true;

        if !is_covered {
            self.broken.push(format!("at {at} ms {attempt} was pushed over a connection without its proof"));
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

    /// The ledger's verdicts match what the receivers did.
    fn verdicts_match_receivers(&self) -> Vec<String> {
        let mut broken = Vec::new();
        for (id, attempt) in &self.attempts {
            let Some(verdict) = attempt.verdict else { continue };
            let taken = attempt.accepted_by.and_then(|instance| self.instances.get(&instance));

            // An init container that failed does not use what it accepted: its successor gets a new secret_id.
            // Another pod at a reused address must not use it at all.
            let of_use =
                taken.filter(|one| Some(&one.pod) == attempt.pod.as_ref() && one.code.is_none_or(|code| code == 0));
            let wrong = match verdict {
                Verdict::Accepted => {
                    taken.is_none() && !self.is_answered_by_go(attempt) && !self.succeeded_otherwise(attempt)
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

    /// The Go version's init container answers 200 before its work, and to pushes that it drops.
    fn is_answered_by_go(&self, attempt: &Attempt) -> bool {
        let reached = attempt.reached.and_then(|instance| self.instances.get(&instance));
        attempt.answered_200 && reached.is_some_and(|instance| instance.kind == Kind::Go)
    }

    /// Whether the attempt's pod has succeeded with another push, and does not say which. The ledger takes the exit code
    /// 0 for this attempt's if it has forgotten that push, or has it under another pod or an earlier run.
    fn succeeded_otherwise(&self, attempt: &Attempt) -> bool {
        let is_of_another_run = |id| {
            let Some(other) = self.attempts.get(id) else { return false };
            let is_of_another_pod = other.pod.is_some() && other.pod != attempt.pod;
            is_of_another_pod || other.container.is_some() && other.container != attempt.container
        };

        let mut meant = self.instances.values().filter(|instance| Some(&instance.pod) == attempt.pod.as_ref());
        meant.any(|instance| {
            instance.kind != Kind::Rust
                && instance.code == Some(0)
                && instance.accepted.iter().any(|id| attempt.after_forgetting || is_of_another_run(id))
        })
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
            let may_be_lost = attempt.issue_proposed.is_some_and(|place| history.may_be_lost(place));
            if attempt.issued.is_some() && attempt.verdict.is_none() && !may_be_lost {
                broken.push(format!("{id} was issued and has no verdict, but its secret_id can still be unwrapped"));
            }
        }

        broken
    }
}
