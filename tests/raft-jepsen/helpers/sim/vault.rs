//! The simulated Vault: `secret_id`s are issued wrapped, unwrapped once, used to log in, and revoked.

use domain::ids::AttemptId;

use super::rng::Rng;
use crate::helpers::history::{Millis, RemainingSecret};

/// The wrapping TTL in seconds: the Go version's default.
pub(crate) const TTL_SECONDS: u32 = 60;

/// How Vault handles a request to revoke.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RevokeMode {
    Works,
    Forbidden,
    Broken,
}

#[derive(Clone, Debug)]
struct Secret {
    attempt: AttemptId,
    made: Millis,
    unwrapped: bool,
    destroyed: bool,
    /// Vault's answer has reached the controller.
    received: bool,
}

pub(crate) struct Vault {
    rng: Rng,
    secrets: Vec<Secret>,
    pub(crate) sealed: bool,
    /// Percentage of answers that are lost after a `secret_id` was issued.
    pub(crate) loses_answers: u64,
    /// Another client unwraps each token at once.
    pub(crate) steals_tokens: bool,
    pub(crate) no_logins: bool,
    pub(crate) revoke_mode: RevokeMode,
    /// The longest duration of a request.
    pub(crate) slow: Millis,
}

/// The state of a wrapping token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Token {
    Good,
    Used,
    Expired,
}

impl Vault {
    pub(crate) fn new(rng: Rng) -> Self {
        Self {
            rng,
            secrets: Vec::new(),
            sealed: false,
            loses_answers: 0,
            steals_tokens: false,
            no_logins: false,
            revoke_mode: RevokeMode::Works,
            slow: 10,
        }
    }

    /// The duration of a request.
    pub(crate) fn takes(&mut self) -> Millis {
        self.rng.between(1, self.slow)
    }

    pub(crate) fn loses_this_answer(&mut self) -> bool {
        self.rng.chance(self.loses_answers)
    }

    /// Issues a `secret_id` and returns its number. The names of its token and accessors contain it.
    pub(crate) fn make(&mut self, attempt: AttemptId, now: Millis) -> usize {
        self.secrets.push(Secret {
            attempt,
            made: now,
            unwrapped: self.steals_tokens,
            destroyed: false,
            received: false,
        });

        self.secrets.len() - 1
    }

    pub(crate) fn receive(&mut self, number: usize) {
        self.secrets[number].received = true;
    }

    fn expired(secret: &Secret, now: Millis) -> bool {
        now >= secret.made + Millis::from(TTL_SECONDS) * 1_000
    }

    pub(crate) fn look_up(&self, number: usize, now: Millis) -> Token {
        let secret = &self.secrets[number];
        match secret {
            _ if Self::expired(secret, now) => Token::Expired,
            secret if secret.unwrapped => Token::Used,
            _ => Token::Good,
        }
    }

    pub(crate) fn unwrap(&mut self, number: usize, now: Millis) -> Token {
        let token = self.look_up(number, now);
        self.secrets[number].unwrapped |= token == Token::Good;
        token
    }

    /// Whether a login with it succeeds.
    pub(crate) fn logs_in(&self, number: usize) -> bool {
        !self.secrets[number].destroyed
    }

    pub(crate) fn destroy(&mut self, number: usize) {
        self.secrets[number].destroyed = true;
    }

    pub(crate) fn left(&self, now: Millis) -> Vec<RemainingSecret> {
        let left = self.secrets.iter().filter(|secret| !secret.destroyed);
        left.map(|secret| RemainingSecret {
            attempt: secret.attempt.clone(),
            obtainable: secret.received && !secret.unwrapped && !Self::expired(secret, now),
        })
        .collect()
    }
}

pub(crate) fn accessor(number: usize) -> String {
    format!("accessor-{number}")
}

/// The number of the `secret_id` in the name of an accessor or wrapping token.
pub(crate) fn number_in(name: &str) -> Option<usize> {
    name.rsplit_once('-')?.1.parse().ok()
}
