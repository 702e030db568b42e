//! Deliberate bugs, with which the model proves that it finds them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// The back-off ignores the expiry.
    WaitsPastExpiry,
    /// The time limit of a request ignores the expiry.
    HangsPastExpiry,
    /// Requests have no minimum interval.
    NoGap,
    IgnoresRetryAfter,
    /// A lowered period is taken for the maximum TTL.
    ShortLeaseIsCapped,
    /// A revoked token is noticed only at its next renewal.
    NoChecks,
    /// Only the words "invalid token" count as a revocation.
    NeedsInvalidToken,
    /// A failed renewal never leads to a call.
    NoCallAfterError,
    /// An error that a call has not fixed leads to further calls.
    CallsForSameError,
    /// A token that cannot be renewed is replaced at once.
    ReplacesAtOnce,
    /// Unusable tokens are replaced without end.
    CallsWithoutPause,
    DropsFirstToken,
    DropsReplacedToken,
    /// A restart forgets the replaced tokens.
    ForgetsAtRestart,
    /// An expired or revoked token stays in the file.
    LeavesDeadToken,
    RevokesOnlyCurrent,
    RevokesBatchTokens,
}

thread_local! {
    /// The bug that is on in this thread.
    pub(super) static BUG: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

impl Bug {
    pub(crate) fn is_on(self) -> bool {
        BUG.get() == Some(self)
    }
}
