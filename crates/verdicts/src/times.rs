//! Compares times from three clocks: that of the user, that of Vault, and that of a node.

use jiff::Timestamp;

use crate::vault::Answers;

/// A clock that we cannot measure may be this wrong. The controller allows the same for tokens.
pub const CLOCK_ERROR_SECONDS: i64 = 60;

/// The stated time, the lead of Vault's clock and the length of a pod's request each lose up to a second.
pub(crate) const ROUNDING_SECONDS: i64 = 3;

/// Unix times on the user's clock.
#[derive(Clone, Copy, Default)]
pub struct Times {
    pub now_seconds: i64,
    /// The user states that no selected secret has changed, or was revoked, after this time.
    pub changed_seconds: Option<i64>,
}

impl Times {
    /// Returns the stated time on Vault's clock. It is never earlier, because the user may have taken it from Vault.
    pub(crate) fn changed_in_vault(self, answers: &Answers) -> Option<i64> {
        let lead = answers.clock_lead_seconds.unwrap_or(CLOCK_ERROR_SECONDS);

        Some(self.changed_seconds? + lead.max(0))
    }

    /// A later time comes from a wrong clock, so it does not show when a pod has read a secret.
    pub(crate) fn latest_in_vault(self, answers: &Answers) -> i64 {
        self.now_seconds + answers.clock_lead_seconds.unwrap_or(CLOCK_ERROR_SECONDS) + CLOCK_ERROR_SECONDS
    }
}

pub(crate) fn printed(seconds: i64) -> String {
    Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX).to_string()
}
