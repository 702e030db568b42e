//! Sums up the verdicts of one pod for the watcher, whose metrics name no secret.

use crate::pod::{Evidence, Pod};
use crate::selection::Selection;
use crate::times::Times;
use crate::vault::Answers;
use crate::verdict::{Advice, State, Verdict};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// The worst state of the pod's secrets.
    pub state: State,
    /// The earliest expiry that nothing will renew, on the node's clock.
    pub final_expiry_seconds: Option<i64>,
    /// Vault, a log or the pod has not answered, so the true state may be worse.
    pub lacks_evidence: bool,
}

impl Pod {
    /// Returns `None` if the command `secrets` has no row for the pod.
    pub fn status(&self, selection: &Selection, answers: &Answers, times: Times) -> Option<Status> {
        let verdicts = self.verdicts(selection, answers, times);

        let mut expiries = Vec::from_iter(verdicts.iter().filter_map(|verdict| verdict.final_expiry_seconds));
        if let Evidence::OlderRelease { expires_seconds } = self.evidence {
            expiries.extend(expires_seconds);
        }

        Some(Status {
            state: verdicts.iter().map(|verdict| verdict.state).max()?,
            final_expiry_seconds: expiries.into_iter().min(),
            lacks_evidence: self.is_log_unread() || verdicts.iter().any(lacks_evidence),
        })
    }

    /// Whether the sidecar's log will soon say more: it has no summary, or none since the last refresh.
    pub fn awaits_summary(&self) -> bool {
        !self.has_summary() || self.refresh.is_some() && self.refresh != self.summary().refresh
    }

    fn is_log_unread(&self) -> bool {
        matches!(self.evidence, Evidence::InLog)
    }
}

impl Status {
    /// A fault stays until there is evidence that it is gone. Otherwise an outage of Vault would end its alert.
    pub fn after(self, earlier: Option<Self>) -> Self {
        let Some(earlier) = earlier.filter(|_| self.lacks_evidence) else { return self };

        Self {
            state: self.state.max(earlier.state),
            final_expiry_seconds: self.final_expiry_seconds.or(earlier.final_expiry_seconds),
            lacks_evidence: true,
        }
    }
}

fn lacks_evidence(verdict: &Verdict) -> bool {
    use Advice::{LogAccess, NoVault, RotatedLog, Starting, VaultAccess};

    verdict.state == State::Unknown
        && matches!(verdict.advice, Some(NoVault | VaultAccess | LogAccess | RotatedLog | Starting))
}
