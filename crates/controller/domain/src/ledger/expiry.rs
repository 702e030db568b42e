//! When tombstones expire. This is where the rules of formats 1 and 2 differ.

use std::time::Duration;

use super::rules::LedgerRules;
use super::{Claim, Command, Issued, Ledger};
use crate::ids::Term;

/// How long a settled entry stays: longer than any pod status or watch event lags behind.
pub const TOMBSTONE_AGE: Duration = Duration::from_secs(600);

/// No tombstone expires this soon after a leader's first claim. Its clock may be ahead of the last leader's, and it
/// needs the tombstones until the statuses of served pods have arrived.
const NEW_LEADER_GRACE: Duration = Duration::from_secs(60);

/// Tombstones from the future that one command dates back. All at once would delay heartbeats.
const MAX_REDATED: usize = 16;

impl Ledger {
    /// Takes the time from `command`, which was committed in `term`, and removes expired tombstones.
    pub(super) fn advance_clock(&mut self, command: &Command, term: Term) {
        let (at, is_from_leader) = match command {
            Command::Claim(Claim { at, by, .. }) | Command::Issued(Issued { at, by, .. }) => (*at, by.term == term),
            // Any member may have forwarded it.
            Command::Outcome(outcome) => (outcome.at, false),
            Command::Upgrade(_) => return,
        };

        match self.rules {
            LedgerRules::V1 => {
                self.latest = self.latest.max(at);
                self.remove_expired();
            }
            LedgerRules::V2 { leader } if is_from_leader => {
                let since = leader.filter(|(of, _)| *of == term).map_or(at, |(_, since)| since.min(at));
                self.rules = LedgerRules::V2 { leader: Some((term, since)) };
                self.latest = at;
                self.redate_future_tombstones();

                if at.since(since) >= NEW_LEADER_GRACE {
                    self.remove_expired();
                }
            }
            LedgerRules::V2 { .. } => {}
        }
    }

    fn remove_expired(&mut self) {
        while let Some((closed, _)) = self.tombstones.first()
            && self.latest.since(*closed) >= TOMBSTONE_AGE
        {
            self.remove_oldest_tombstone();
        }
    }

    fn redate_future_tombstones(&mut self) {
        for _ in 0..MAX_REDATED {
            let newest = self.tombstones.last().filter(|(closed, _)| closed.since(self.latest) >= TOMBSTONE_AGE);
            let Some(newest) = newest.cloned() else { return };
            self.tombstones.remove_mut(&newest);

            if let Some(entry) = self.entries.get_mut(&newest.1) {
                entry.closed = Some(self.latest);
            }

            self.tombstones.insert_mut((self.latest, newest.1));
        }
    }
}
