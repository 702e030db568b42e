//! The three receivers as state machines without time.
//!
//! This project's accepts one push and names it in the answer.
//! The Go version's answers 200 before its work, and may exit before
//! the answer is read. The promiscuous one accepts every push, so that it hides no error of the ledger.

use domain::ids::{AttemptId, PodUid};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Rust,
    Go,
    /// Accepts and records every push.
    Promiscuous,
}

/// The status, and the attempt that the body names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    /// `attempt=<id>`.
    pub(crate) named: Option<AttemptId>,
    /// With a 422: the wrapping token was already used.
    pub(crate) token_used: bool,
}

impl Reply {
    fn bare(status: u16) -> Self {
        Self { status, named: None, token_used: false }
    }
}

/// The immediate result of a push.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Taken {
    /// Only an answer.
    Answer(Reply),
    /// The receiver starts its work and answers afterwards.
    Work,
    /// The receiver answers at once and then starts its work.
    AnswerAndWork(Reply),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Worked {
    Done,
    /// Vault refuses the wrapping token or the credentials in it.
    TokenRefused {
        /// It was already used.
        used: bool,
    },
    NotNow,
}

#[derive(Clone, Debug)]
pub(crate) struct Receiver {
    kind: Kind,
    pod: PodUid,
    busy: bool,
    done: Option<AttemptId>,
    pub(crate) accepted: Vec<AttemptId>,
}

impl Receiver {
    pub(crate) fn new(kind: Kind, pod: PodUid) -> Self {
        Self { kind, pod, busy: false, done: None, accepted: Vec::new() }
    }

    pub(crate) fn kind(&self) -> Kind {
        self.kind
    }

    /// A push of `attempt` for the pod `meant_for`.
    pub(crate) fn push(&mut self, attempt: &AttemptId, meant_for: &PodUid) -> Taken {
        match self.kind {
            // Checked first: a sender that looks for another pod must not learn anything about this one.
            Kind::Rust if *meant_for != self.pod => Taken::Answer(Reply::bare(421)),
            Kind::Rust if self.done.is_some() => Taken::Answer(Reply { named: self.done.clone(), ..Reply::bare(410) }),
            Kind::Rust if self.busy => Taken::Answer(Reply::bare(409)),
            Kind::Rust => {
                self.busy = true;
                Taken::Work
            }
            // The Go version ignores attempts and pods. While it works, it answers 200 to further pushes and drops
            // them.
            Kind::Go if self.busy || self.done.is_some() => Taken::Answer(Reply::bare(200)),
            Kind::Go => {
                self.busy = true;
                Taken::AnswerAndWork(Reply::bare(200))
            }
            Kind::Promiscuous => {
                self.accepted.push(attempt.clone());
                // It names no attempt: a name would mean that it accepted no other.
                Taken::Answer(Reply::bare(200))
            }
        }
    }

    /// The work on `attempt` has ended. Returns the answer, and the exit code if the init container exits.
    pub(crate) fn worked(&mut self, attempt: &AttemptId, worked: Worked) -> (Reply, Option<i32>) {
        self.busy = false;
        match (self.kind, worked) {
            (_, Worked::Done) => {
                self.accepted.push(attempt.clone());
                self.done = Some(attempt.clone());
                (Reply { named: Some(attempt.clone()), ..Reply::bare(200) }, Some(0))
            }
            (Kind::Go, _) => (Reply::bare(200), Some(1)),
            (_, Worked::TokenRefused { used }) => (Reply { token_used: used, ..Reply::bare(422) }, None),
            (_, Worked::NotNow) => (Reply::bare(503), None),
        }
    }

    /// The termination message with exit code 0.
    pub(crate) fn message(&self) -> Option<String> {
        let named = self.done.as_ref().filter(|_| self.kind == Kind::Rust)?;
        Some(format!("attempt={named}"))
    }
}
