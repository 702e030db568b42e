//! The ledger as a sequential specification: the reply to each committed command. It is written independently of
//! `crates/controller/domain/src/ledger.rs`. It has the rules of format 2, because each simulated cluster is new.

use std::collections::BTreeMap;

use domain::ids::{AttemptId, InstanceKey, Term, Timestamp};
use domain::ledger::{AttemptState, Command, Entry, MAX_ATTEMPTS, Proposer, Refused, Reply, TOMBSTONE_AGE, Verdict};

use crate::helpers::history::LogEntry;

#[derive(Clone, Debug, PartialEq)]
struct Attempt {
    id: AttemptId,
    by: Proposer,
    state: AttemptState,
    accessor: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Instance {
    attempts: Vec<Attempt>,
    closed: Option<Timestamp>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Model {
    instances: BTreeMap<InstanceKey, Instance>,
    /// No run lasts until an instance expires, but a clock may be far ahead.
    latest: Timestamp,
    /// The earliest time of each term's leader.
    leaders: BTreeMap<Term, Timestamp>,
}

impl Model {
    /// Applies a committed command and returns its reply.
    pub(crate) fn apply(&mut self, logged: &LogEntry) -> Reply {
        self.expire(logged);
        let answered = match &logged.command {
            Command::Upgrade(_) => Ok(()),
            Command::Claim(claim) if claim.by.term != logged.term => Err(Refused::Fenced),
            Command::Issued(issued) if issued.by.term != logged.term => Err(Refused::Fenced),
            Command::Claim(claim) => {
                self.instances.entry(claim.key.clone()).or_default().claim(claim.attempt.clone(), claim.by)
            }
            Command::Issued(issued) => match self.instances.get_mut(&issued.key) {
                Some(instance) => {
                    let accessor = format!("{:?}", issued.accessors);
                    instance.issue(&issued.attempt, issued.by, accessor)
                }
                None => Err(Refused::NotOpen),
            },
            Command::Outcome(outcome) => match self.instances.get_mut(&outcome.key) {
                Some(instance) => {
                    instance.settle(&outcome.verdicts, outcome.close, self.latest.max(outcome.at));
                    Ok(())
                }
                None => Err(Refused::NotOpen),
            },
        };

        match answered {
            Ok(()) => Reply::Done,
            Err(why) => Reply::Refused(why),
        }
    }

    fn expire(&mut self, logged: &LogEntry) {
        let (at, term) = match &logged.command {
            Command::Claim(claim) => (claim.at, Some(claim.by.term)),
            Command::Issued(issued) => (issued.at, Some(issued.by.term)),
            Command::Outcome(outcome) => (outcome.at, None),
            Command::Upgrade(_) => return,
        };

        if term != Some(logged.term) {
            return;
        }

        self.latest = at;
        let mut future: Vec<_> =
            self.instances.values_mut().filter(|one| one.settled() >= Some(at.plus(TOMBSTONE_AGE))).collect();
        future.sort_by_key(|instance| instance.closed);
        future.into_iter().rev().take(16).for_each(|instance| instance.closed = Some(at));

        let first = self.leaders.entry(logged.term).and_modify(|first| *first = at.min(*first)).or_insert(at);
        if at.since(*first).as_secs() < 60 {
            return;
        }

        self.instances.retain(|_, one| one.settled().is_none_or(|closed| self.latest.since(closed) < TOMBSTONE_AGE));
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &InstanceKey> {
        self.instances.keys()
    }

    /// Whether a replica's entry is the same.
    pub(crate) fn agrees(&self, key: &InstanceKey, entry: Option<&Entry>) -> bool {
        let Some(instance) = self.instances.get(key) else { return entry.is_none() };
        let Some(entry) = entry else { return instance.attempts.is_empty() && instance.closed.is_none() };
        let modelled = instance.attempts.iter().map(|attempt| (&attempt.id, attempt.by, attempt.state));
        let stored = entry.attempts.iter().map(|attempt| (&attempt.id, attempt.by, attempt.state));
        modelled.eq(stored) && entry.closed == instance.closed
    }
}

impl Instance {
    fn settled(&self) -> Option<Timestamp> {
        let open = |attempt: &Attempt| matches!(attempt.state, AttemptState::Issued | AttemptState::Unknown);
        self.closed.filter(|_| !self.attempts.iter().any(open))
    }

    fn claim(&mut self, id: AttemptId, by: Proposer) -> Result<(), Refused> {
        if let Some(known) = self.attempts.iter().find(|attempt| attempt.id == id) {
            let again = known.by == by && known.state == AttemptState::Claimed;
            return if again { Ok(()) } else { Err(Refused::NotOpen) };
        }

        if self.closed.is_some() {
            return Err(Refused::Closed);
        }
        if self.attempts.iter().any(|attempt| attempt.by == by && attempt.state == AttemptState::Issued) {
            return Err(Refused::Busy);
        }

        self.attempts.retain(|attempt| attempt.state != AttemptState::Claimed);
        for attempt in &mut self.attempts {
            if attempt.state == AttemptState::Issued {
                attempt.state = AttemptState::Unknown;
            }
        }

        if self.attempts.len() >= MAX_ATTEMPTS {
            let over = self.attempts.iter().position(|attempt| matches!(attempt.state, AttemptState::Over(_)));
            let Some(over) = over else { return Err(Refused::TooManyAttempts) };
            self.attempts.remove(over);
        }

        self.attempts.push(Attempt { id, by, state: AttemptState::Claimed, accessor: None });
        Ok(())
    }

    fn issue(&mut self, id: &AttemptId, by: Proposer, accessor: String) -> Result<(), Refused> {
        if self.closed.is_some() {
            return Err(Refused::Closed);
        }

        let attempt = self.attempts.iter_mut().find(|attempt| attempt.id == *id).ok_or(Refused::NotOpen)?;
        if attempt.by != by {
            return Err(Refused::Fenced);
        }

        match attempt.state {
            AttemptState::Claimed => {
                (attempt.state, attempt.accessor) = (AttemptState::Issued, Some(accessor));
                Ok(())
            }
            AttemptState::Issued if attempt.accessor.as_ref() == Some(&accessor) => Ok(()),
            _ => Err(Refused::NotOpen),
        }
    }

    fn settle(&mut self, verdicts: &[(AttemptId, Verdict)], close: bool, latest: Timestamp) {
        for (id, verdict) in verdicts {
            let open = |attempt: &&mut Attempt| attempt.id == *id && !matches!(attempt.state, AttemptState::Over(_));
            if let Some(attempt) = self.attempts.iter_mut().find(open) {
                attempt.state = match verdict {
                    Verdict::Unknown => AttemptState::Unknown,
                    verdict => AttemptState::Over(*verdict),
                };
            }
        }

        let accepted = |attempt: &Attempt| attempt.state == AttemptState::Over(Verdict::Accepted);
        if close || self.attempts.iter().any(accepted) {
            self.closed.get_or_insert(latest);
        }
    }
}
