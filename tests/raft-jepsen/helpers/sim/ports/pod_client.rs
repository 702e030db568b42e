//! The port to the simulated init containers: pushes and calls.

use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use delivery::calls::Calls;
use delivery::ports::*;
use domain::delivery::Answer;
use domain::ledger::Proposer;
use domain::proof::Proof;
use secrecy::ExposeSecret;
use tokio::time::timeout;

use super::{Controller, Port};
use crate::helpers::history::EventKind;
use crate::helpers::sim::environment::{Endpoint, Shared, TICK};
use crate::helpers::sim::nemesis::Point;
use crate::helpers::sim::vault;

/// Limits of the push client: for a dial as in production; for a push 4 s instead of 30 s, to save simulated time.
const DIAL: Duration = Duration::from_secs(1);
const PUSH: Duration = Duration::from_secs(4);
const CALL_PAUSE: Duration = Duration::from_secs(1);

#[async_trait]
impl PodClient for Port {
    async fn dial(&self, addresses: &[IpAddr]) -> Result<Box<dyn PodConnection>, DialError> {
        self.controller.point(Point::Dial, true).await;
        for ip in addresses.iter().copied() {
            let dialled =
                self.controller.env.lock().call(self.controller.endpoint(), Endpoint::Apps, move |env, answer| {
                    let listening = env.pods.at(ip);
                    answer.send(env, TICK, listening);
                });
            if let Ok(Ok(Some(instance))) = timeout(DIAL, dialled).await {
                self.controller.point(Point::Dial, false).await;
                return Ok(connect(&self.controller, self.by, ip, instance));
            }
        }

        Err(DialError::Unreachable("no answer".to_owned()))
    }
}

/// A connection to an init container.
struct SimConnection {
    controller: Controller,
    by: Proposer,
    ip: IpAddr,
    instance: u64,
    proof: Proof,
    open: OpenConnection,
}

/// Records when the connection is closed.
struct OpenConnection(Shared, u64);

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.lock().record(EventKind::Disconnected { connection: self.1 });
    }
}

fn connect(controller: &Controller, by: Proposer, ip: IpAddr, instance: u64) -> Box<dyn PodConnection> {
    let mut env = controller.env.lock();
    env.ops += 1;

    let (connection, token) = (env.ops, env.pods.token_of(instance));
    let proven = token.as_ref().map(|token| token.pod.uid.clone());
    env.record(EventKind::Connected { n: controller.n, connection, proven });

    let (proof, open) = (token.map_or(Proof::None, Proof::Valid), OpenConnection(controller.env.clone(), connection));
    Box::new(SimConnection { controller: controller.clone(), by, ip, instance, proof, open })
}

/// Passes the calls of waiting init containers to a leader. They race with its own pushes.
pub(crate) async fn run_calls(controller: Controller, by: Proposer, calls: Calls) {
    loop {
        let callers = {
            let env = controller.env.lock();
            env.pods.callers(env.now)
        };
        for (instance, ip, caller) in callers {
            let (controller, calls) = (controller.clone(), calls.clone());
            tokio::spawn(async move {
                let Ok(call) = calls.admit(&caller, ip).await else { return };
                if call.deliver(connect(&controller, by, ip, instance)).await {
                    controller.env.lock().cover("a call is served");
                }
            });
        }

        tokio::time::sleep(CALL_PAUSE).await;
    }
}

#[async_trait]
impl PodConnection for SimConnection {
    fn peer(&self) -> IpAddr {
        self.ip
    }

    fn proof(&self) -> &Proof {
        &self.proof
    }

    async fn push(self: Box<Self>, request: &PushRequest) -> Answer {
        let Self { controller, by, ip, instance, open, .. } = *self;
        let (attempt, pod) = (request.attempt.clone(), request.pod.uid.clone());
        controller.point(Point::Send, true).await;

        let secret = vault::number_in(request.secret.token.expose_secret());
        let sent = {
            let mut env = controller.env.lock();
            env.record(EventKind::PushBegun {
                n: controller.n,
                by,
                attempt: attempt.clone(),
                connection: open.1,
                to: ip,
                pod: pod.clone(),
            });

            let attempt = attempt.clone();
            env.call(controller.endpoint(), Endpoint::Apps, move |env, answer| {
                // If the init container has ended meanwhile, the connection breaks.
                if let (Some(secret), true) = (secret, env.pods.at(ip) == Some(instance)) {
                    env.take_push(instance, attempt, pod, secret, answer);
                }
            })
        };

        controller.point(Point::Send, false).await;
        let (status, answer) = match timeout(PUSH, sent).await {
            Ok(Ok(crate::helpers::receivers::Reply { status, named, token_used })) => {
                (Some(status), Answer::complete(status, &"".into(), named, token_used, None))
            }
            Ok(Err(_)) => (None, Answer::incomplete("the connection broke")),
            Err(_) => (None, Answer::incomplete("none in time")),
        };

        controller.env.lock().record(EventKind::PushEnded { n: controller.n, attempt, status });
        controller.point(Point::Answer, false).await;
        answer
    }
}
