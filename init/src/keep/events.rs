//! What goes into the machine of `decisions.rs`, and what comes out.

use std::time::Duration;

use super::secrets::schedule::{SecretAction, SecretEvent, SourceId};
use super::token::{Answer, Record, Request, TokenId};
use crate::clock::Time;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Tick,
    /// More time may have passed than this node has counted.
    ClockJumped,
    /// The file has a token that the machine does not know.
    NewToken(Record),
    Answered(TokenId, Answer),
    /// If the call brought a token, [`Event::NewToken`] comes first.
    CallEnded {
        retry_after: Duration,
    },
    /// The token of the call was not written, because Vault does not accept it from this pod.
    CallUnusable,
    RevokeEnded {
        id: TokenId,
        is_revoked: bool,
    },
    Secret(SecretEvent),
    /// Read each secret that does not expire, unless it was read since this time.
    ReadAgain(Time),
    /// A user asks for the latest secrets, and for a check of all tokens and leases.
    Refresh,
    /// The application has the latest values of this source.
    Reloaded(SourceId),
    Stop,
}

/// The driver must perform the actions in order. Each `Duration` is a time limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Ask(TokenId, Request, Duration),
    Call(Duration),
    Revoke(TokenId, Duration),
    /// Revoke a token that no container holds any more. The machine needs no answer.
    Release(TokenId),
    /// Remove the file, if it still has this token.
    Remove(TokenId, Loss),
    /// Store these tokens for the next start, and forget all others.
    Save(Vec<Record>),
    Secret(SecretAction),
    Log(Notice),
    Exit(Exit),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    Expired,
    Revoked,
    Unusable,
    Stopped,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Notice {
    MayNotRenew,
    CallsPaused,
    ReplacedTokenEnded,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Stopped,
    NoToken,
}
