//! The scripted init containers and the connections to them.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use secrecy::ExposeSecret;
use tokio::time::Instant;

use super::{Call, TestEnv};
use crate::ports::{DialError, PodClient, PodConnection, PushRequest};
use domain::delivery::Answer;
use domain::proof::Proof;

/// An init container closes the connection if it receives nothing for this time after the handshake.
const HANGS_UP: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(crate) enum Receiver {
    Silent,
    /// A dial times out after a second.
    Gone,
    /// One answer for each push; the last one is repeated.
    Answers(VecDeque<Answer>),
    /// Answers 200 after this time.
    TakesAfter(Duration),
    /// Accepts the push and never answers.
    Hangs,
    /// The worker that pushes to it panics.
    Panics,
}

#[async_trait]
impl PodClient for TestEnv {
    async fn dial(&self, addresses: &[IpAddr]) -> Result<Box<dyn PodConnection>, DialError> {
        for address in addresses {
            self.record(Call::Dial(*address));
            let receiver = self.with(|state| state.receivers.get(address).cloned());
            if matches!(receiver, Some(Receiver::Gone)) {
                tokio::time::sleep(Duration::from_secs(1)).await;
            } else if !matches!(receiver, None | Some(Receiver::Silent)) {
                let proof = self.with(|state| state.proofs.get(address).cloned()).unwrap_or(Proof::None);
                return Ok(Box::new(FakeConnection {
                    proof,
                    env: self.clone(),
                    address: *address,
                    made: Instant::now(),
                }));
            }
        }

        Err(DialError::Unreachable("connection refused".into()))
    }
}

struct FakeConnection {
    env: TestEnv,
    address: IpAddr,
    made: Instant,
    proof: Proof,
}

impl Drop for FakeConnection {
    fn drop(&mut self) {
        self.env.record(Call::HungUp(self.address));
    }
}

#[async_trait]
impl PodConnection for FakeConnection {
    fn peer(&self) -> IpAddr {
        self.address
    }

    fn proof(&self) -> &Proof {
        &self.proof
    }

    async fn push(self: Box<Self>, request: &PushRequest) -> Answer {
        let token = request.secret.token.expose_secret().to_owned();
        self.env.with(|state| state.verify_token = Some(request.verify_token));
        self.env.record(Call::Push(self.address, token));

        if self.made.elapsed() >= HANGS_UP {
            return broken();
        }

        let panics = self.env.with(|state| matches!(state.receivers.get(&self.address), Some(Receiver::Panics)));
        assert!(!panics, "a worker's bug");

        if let Some(Receiver::TakesAfter(while_it_works)) =
            self.env.with(|state| state.receivers.get(&self.address).cloned())
        {
            tokio::time::sleep(while_it_works).await;
            return status(200);
        }

        let receiver = self.env.with(|state| match state.receivers.get_mut(&self.address) {
            Some(Receiver::Answers(answers)) if answers.len() > 1 => answers.pop_front(),
            Some(Receiver::Answers(answers)) => answers.front().cloned(),
            _ => None,
        });
        match receiver {
            Some(Answer::Accepted { named: Some(_) }) => Answer::Accepted { named: Some(request.attempt.clone()) },
            Some(answer) => answer,
            None => {
                tokio::time::sleep(Duration::from_secs(30)).await;
                Answer::incomplete("none within 30 s")
            }
        }
    }
}

/// A complete answer. A 200 names the attempt, as the init container does.
pub(crate) fn status(status: u16) -> Answer {
    let named = (status == 200).then(|| domain::ids::AttemptId::from("replaced by the connection"));
    Answer::complete(status, &"".into(), named, false, None)
}

/// The Go init container answers 200 before it does its work, and without a body.
pub(crate) fn bare_200() -> Answer {
    Answer::Accepted { named: None }
}

pub(crate) fn broken() -> Answer {
    Answer::incomplete("the connection broke")
}
