//! The ledger: a replicated state machine that records each attempt to deliver: claimed, issued, settled.
//!
//! [`Ledger::apply`] is deterministic: commands carry the leader's time. Three rules prevent a second delivery:
//! `Issued` needs a claim of the same term; a settled instance takes no claim; the outcome of an attempt never changes.
//! The ledger holds accessors, never a secret.

mod expiry;
mod record;
mod rules;

use rpds::{RedBlackTreeMapSync, RedBlackTreeSetSync};
use serde::{Deserialize, Serialize};

use super::format::Format;
use super::ids::{InstanceKey, Term, Timestamp};

pub use expiry::TOMBSTONE_AGE;
pub use record::{
    Accessors, Attempt, AttemptState, Claim, Command, Entry, Issued, MAX_ATTEMPTS, MAX_ENTRIES, Outcome, Proposer,
    Refused, Reply, Verdict,
};
pub use rules::LedgerRules;

/// Persistent maps make a clone cheap at any size: each snapshot begins with one, on the thread that also sends
/// heartbeats.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored")]
pub struct Ledger {
    entries: RedBlackTreeMapSync<InstanceKey, Entry>,
    /// Settled entries by the time when they were closed. Derived from `entries`.
    #[serde(skip)]
    tombstones: RedBlackTreeSetSync<(Timestamp, InstanceKey)>,
    /// The time by which tombstones age: see [`LedgerRules`].
    latest: Timestamp,
    /// Stored after the other fields, because format 1 has no place for it.
    #[serde(skip)]
    pub rules: LedgerRules,
}

#[derive(Deserialize)]
struct Stored {
    entries: RedBlackTreeMapSync<InstanceKey, Entry>,
    latest: Timestamp,
}

impl From<Stored> for Ledger {
    fn from(Stored { entries, latest }: Stored) -> Self {
        let settled = entries.iter().filter(|(_, entry)| entry.is_settled());
        let tombstones = settled.filter_map(|(key, entry)| Some((entry.closed?, key.clone()))).collect();
        Self { entries, tombstones, latest, rules: LedgerRules::V1 }
    }
}

impl Ledger {
    /// Applies `command`, which was committed in `term`.
    pub fn apply(&mut self, command: &Command, term: Term) -> Reply {
        self.advance_clock(command, term);
        let result = match command {
            Command::Claim(claim) => self.claim(claim, term),
            Command::Issued(issued) => self.issued(issued, term),
            Command::Outcome(outcome) => self.outcome(outcome),
            Command::Upgrade(format) => {
                self.rules.upgrade(*format);
                Ok(())
            }
        };

        match result {
            Ok(()) => Reply::Done,
            Err(refused) => Reply::Refused(refused),
        }
    }

    pub fn format(&self) -> Format {
        match self.rules {
            LedgerRules::V1 => Format::V1,
            LedgerRules::V2 { .. } => Format::V2,
        }
    }

    pub fn get(&self, key: &InstanceKey) -> Option<&Entry> {
        self.entries.get(key)
    }

    /// The entries that are not settled. A new leader continues with them.
    pub fn open(&self) -> impl Iterator<Item = (&InstanceKey, &Entry)> {
        self.entries.iter().filter(|(_, entry)| !entry.is_settled())
    }

    /// The entries of all pods that ever had this namespace and name, in the order of their keys.
    pub fn named(&self, namespace: &str, name: &str) -> impl Iterator<Item = (&InstanceKey, &Entry)> {
        self.entries.iter().filter(move |(_, entry)| *entry.pod.namespace == *namespace && *entry.pod.name == *name)
    }

    /// Includes tombstones.
    pub fn len(&self) -> usize {
        self.entries.size()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The number of settled entries.
    pub fn tombstones(&self) -> usize {
        self.tombstones.size()
    }

    fn claim(&mut self, claim: &Claim, term: Term) -> Result<(), Refused> {
        // FENCING: the claim of a former leader may be committed after its term has ended.
        if claim.by.term != term {
            return Err(Refused::Fenced);
        }

        if !self.entries.contains_key(&claim.key) {
            self.make_room()?;
            let mut pod = claim.pod.clone();
            let role = claim.role.clone();

            if pod.uid == claim.key.pod {
                // A command that was read from the log holds the uid twice. Sharing one copy saves memory.
                pod.uid = claim.key.pod.clone();
            }

            let entry = Entry { pod, role, attempts: Vec::with_capacity(1), closed: None };
            self.entries.insert_mut(claim.key.clone(), entry);
        }

        let entry = self.entries.get_mut(&claim.key).ok_or(Refused::NotOpen)?;
        if let Some(known) = entry.attempt(&claim.attempt) {
            let same = known.state == AttemptState::Claimed && known.by == claim.by;
            return if same { Ok(()) } else { Err(Refused::NotOpen) };
        }

        if entry.closed.is_some() {
            return Err(Refused::Closed);
        }
        if entry.attempts.iter().any(|a| a.state == AttemptState::Issued && a.by == claim.by) {
            return Err(Refused::Busy);
        }

        supersede(&mut entry.attempts);
        if entry.attempts.len() >= MAX_ATTEMPTS {
            return Err(Refused::TooManyAttempts);
        }

        entry.role = claim.role.clone();
        entry.attempts.push(Attempt {
            id: claim.attempt.clone(),
            by: claim.by,
            state: AttemptState::Claimed,
            accessors: None,
            pushed_until: None,
        });

        Ok(())
    }

    fn issued(&mut self, issued: &Issued, term: Term) -> Result<(), Refused> {
        // FENCING: a former leader must not begin a push.
        if issued.by.term != term {
            return Err(Refused::Fenced);
        }

        let entry = self.entries.get_mut(&issued.key).ok_or(Refused::NotOpen)?;
        if entry.closed.is_some() {
            return Err(Refused::Closed);
        }

        let attempt = entry.attempts.iter_mut().find(|a| a.id == issued.attempt).ok_or(Refused::NotOpen)?;
        if attempt.by != issued.by {
            return Err(Refused::Fenced);
        }

        match attempt.state {
            AttemptState::Claimed => {
                attempt.state = AttemptState::Issued;
                attempt.accessors = Some(issued.accessors.clone());
                Ok(())
            }
            AttemptState::Issued if attempt.accessors.as_ref() == Some(&issued.accessors) => Ok(()),
            _ => Err(Refused::NotOpen),
        }
    }

    fn outcome(&mut self, outcome: &Outcome) -> Result<(), Refused> {
        let entry = self.entries.get_mut(&outcome.key).ok_or(Refused::NotOpen)?;
        for (id, verdict) in &outcome.verdicts {
            if let Some(attempt) = entry.attempts.iter_mut().find(|a| a.id == *id) {
                if attempt.state == AttemptState::Issued && *verdict == Verdict::Unknown {
                    attempt.pushed_until = Some(outcome.at);
                }
                attempt.state = attempt.state.after(*verdict);
            }
        }

        if entry.accepted().is_some() || outcome.close {
            // The later of both times: with the earlier one, the next command might remove the entry at once.
            entry.closed.get_or_insert(self.latest.max(outcome.at));
        }

        if let (Some(closed), true) = (entry.closed, entry.is_settled()) {
            // No `secret_id` is left to destroy, and there are many tombstones.
            entry.attempts.iter_mut().for_each(|attempt| attempt.accessors = None);
            self.tombstones.insert_mut((closed, outcome.key.clone()));
        }

        Ok(())
    }

    fn remove_oldest_tombstone(&mut self) -> Option<()> {
        let oldest = self.tombstones.first()?.clone();
        self.tombstones.remove_mut(&oldest);
        self.entries.remove_mut(&oldest.1);
        Some(())
    }

    fn make_room(&mut self) -> Result<(), Refused> {
        if self.entries.size() < MAX_ENTRIES {
            return Ok(());
        }
        self.remove_oldest_tombstone().ok_or(Refused::Full)
    }
}

/// Prepares for a new attempt. It drops a claim without a `secret_id`, so that a late `Issued` for it is refused. What
/// an earlier leader had issued becomes unknown, because it may have been sent. If the list is full, it drops the
/// oldest attempt that is over.
fn supersede(attempts: &mut Vec<Attempt>) {
    attempts.retain(|a| a.state != AttemptState::Claimed);
    for attempt in attempts.iter_mut().filter(|a| a.state == AttemptState::Issued) {
        attempt.state = AttemptState::Unknown;
    }

    if attempts.len() >= MAX_ATTEMPTS
        && let Some(oldest) = attempts.iter().position(|a| matches!(a.state, AttemptState::Over(_)))
    {
        attempts.remove(oldest);
    }
}

#[cfg(test)]
mod tests;
