//! Sends one push, and repeats it while the init container is busy. The lease is checked before each.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::job::Job;
use crate::context::{Context, permit};
use crate::ports::{DialError, PodConnection, PushRequest};
use domain::call::is_call;
use domain::delivery::{Answer, may_still_be_sent};

/// Before the next push to a busy init container. It finishes or gives up the other push within 20 s.
const BUSY_PAUSE: Duration = Duration::from_millis(500);

/// No push starts later than this after its `secret_id` was issued: an init container that stays busy would occupy one
/// of the deliveries in flight.
const SEND_WITHIN: Duration = Duration::from_secs(60);

/// Pushes until the init container is no longer busy. `None` if nothing was sent.
pub(super) async fn send(
    ctx: &Context,
    job: &Job,
    request: &PushRequest,
    issued_at: Instant,
    mut connection: Box<dyn PodConnection>,
) -> Option<Answer> {
    let ttl = Duration::from_secs(request.secret.ttl_seconds.into());
    let blocked_by = || {
        // FENCING: without a valid lease no push may start.
        if !ctx.ports.ledger.holds_lease(ctx.leadership.author.term) {
            return Some("this replica lost its lease");
        }
        (!may_still_be_sent(ttl.min(SEND_WITHIN), issued_at.elapsed())).then_some("the wrapping token was too old")
    };

    if blocked_by().is_some() {
        return None;
    }

    // Once a body was sent, no other address of the pod is tried.
    let peer = [connection.peer()];
    let proof = connection.proof().clone();
    loop {
        let answer = connection.push(request).await;
        ctx.ports.metrics.pushed(&job.role, &answer);

        // A call has only this connection.
        if !matches!(answer, Answer::Busy(_)) || is_call(&job.key) {
            return Some(answer);
        }

        let unknown = |cause: &str| Answer::incomplete(&format!("it was busy with another push, then {cause}"));
        sleep(BUSY_PAUSE).await;

        let dialling = permit(&ctx.dials).await;
        connection = match ctx.ports.pod_client.dial(&peer).await {
            Ok(connection) if *connection.proof() == proof => connection,
            Ok(_) => return Some(unknown("another process answered")),
            Err(DialError::Unreachable(cause)) => return Some(unknown(&cause)),
            Err(DialError::Rejected(why)) => return Some(unknown(why.cause())),
        };
        drop(dialling);

        if let Some(cause) = blocked_by() {
            return Some(unknown(cause));
        }
    }
}
