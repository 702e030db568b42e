//! Checks requests, and answers pushes.
//!
//! Each connection serves one push and closes after the answer. The process can therefore wait until the answer to
//! the accepted push is delivered.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONNECTION, CONTENT_TYPE, EXPECT, HeaderValue, RETRY_AFTER};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use rustls::sign::SingleCertAndKey;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use wire::answer::{self, attempt_body};
use wire::limits::{BODY_BYTES_MAX, HEAD_BYTES_MAX, HEADERS_MAX, PATH};
use wire::proof::PROOF_PATH;
use wire::{Push, duration};

use super::connections::Connections;
use super::listener::{accept, handshake, linger};
use super::outcome::PushOutcome;
use super::push_handler::PushHandler;
use super::push_slot::{Admission, PushSlot};
use super::{call, recipient};
use crate::controller::identity_volume::IdentityVolume;
use crate::exit::{Cause, ExitError};
use crate::log;
use crate::net::body;
use crate::net::http_client::Stream;

/// The limit from the handshake to the end of the request head. Long, because the controller connects first and then
/// requests the secret_id from Vault.
const HEAD_MAX: Duration = Duration::from_secs(30);

/// The limit from the head to the end of the body.
const BODY_MAX: Duration = Duration::from_secs(10);

/// How much of a too long body is read and dropped, so that the sender can read the answer.
const DISCARD_BYTES_MAX: usize = 16 << 20;

/// How long the process waits for the answer to be delivered, once the push is processed.
const FLUSH_MAX: Duration = Duration::from_secs(2);

/// The pause after a failed accept, for example without free file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// How often a call looks whether a push has ended. The push has its own time limit.
const BUSY_PAUSE: Duration = Duration::from_millis(500);

/// Events in the queue. The one push that is being processed sends at most two.
const EVENTS_MAX: usize = 4;

/// The id of a connection that this process has opened. It does not count against the limit of connections.
const OWN_CONNECTION: u64 = u64::MAX;

/// What the connection tasks report to [`serve`].
enum Event {
    /// A push was processed, and the process exits with this result.
    Ended(Result<(), ExitError>),
    /// The answer to that push is delivered, or its sender has disconnected.
    Flushed,
    /// A push was refused; another one may come.
    Idle,
}

struct State {
    handler: Arc<PushHandler>,
    slot: Mutex<PushSlot>,
    connections: Mutex<Connections>,
    events: mpsc::Sender<Event>,
}

/// Serves until a push was accepted (`Ok`), no push can succeed, or `deadline` passes. Without a listener, only
/// calls bring pushes. When it returns, the port is closed and the calls have stopped.
pub(crate) async fn serve(
    listener: Option<TcpListener>,
    certificate: Arc<SingleCertAndKey>,
    handler: Arc<PushHandler>,
    deadline: Option<Instant>,
) -> Result<(), ExitError> {
    let timed_out = ExitError::new(
        Cause::Timeout,
        format!(
            "Failed to create vault auth token because we timed out after {} before receiving the secret_id. Exiting.",
            duration::format(handler.context.config.timeout)
        ),
    );

    let (state, mut inbox) = State::new(handler);
    let mut calls = JoinSet::new();
    if let Some(after) = state.handler.role.call_after {
        calls.spawn(run_calls(Arc::clone(&state), if listener.is_some() { after } else { Duration::ZERO }));
    }

    let mut wake = deadline;
    let mut ended = None;
    for id in 0.. {
        tokio::select! {
            // Events first: many new connections must not delay the exit.
            biased;
            Some(event) = inbox.recv() => match event {
                Event::Ended(result) => {
                    if result.is_ok() && state.handler.context.plan.is_none() {
                        log::debug("Successfully created the credentials. Exiting.");
                    }
                    ended = Some(result);
                    wake = Some(Instant::now() + FLUSH_MAX);
                }
                Event::Flushed => if let Some(result) = ended { return result },
                Event::Idle => {}
            },
            () = at(wake) => {
                if let Some(result) = ended {
                    return result;
                }
                if state.slot().close(&timed_out.what) {
                    return Err(timed_out);
                }
                // A push is being processed. It has its own time limit, and no other one is accepted after it.
                wake = None;
            }
            accepted = accept(listener.as_ref()) => match accepted {
                Ok((stream, peer)) => spawn_connection(&state, Arc::clone(&certificate), id, stream, peer.ip().to_canonical()),
                Err(e) => {
                    log::debug_limited(&format!("Cannot accept a connection: {e}."));
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
        }

        let late = deadline.is_some_and(|deadline| deadline <= Instant::now());
        if late && ended.is_none() && state.slot().close(&timed_out.what) {
            return Err(timed_out);
        }
    }

    Err(timed_out)
}

async fn at(instant: Option<Instant>) {
    match instant {
        Some(instant) => sleep_until(instant).await,
        None => std::future::pending().await,
    }
}

/// Calls the controller again and again. These pushes share the slot with all others, so only one is accepted.
async fn run_calls(state: Arc<State>, mut wait: Duration) {
    let Some(identity) = state.identity() else { return };
    for failures in 0..u32::MAX {
        tokio::time::sleep(wait).await;

        // The call would get a secret_id in vain, and the pod has only three of those in a minute.
        if state.slot().is_busy() {
            log::debug("The call waits for the push that is being processed.");
        }
        while state.slot().is_busy() {
            tokio::time::sleep(BUSY_PAUSE).await;
        }

        wait = call::retry_wait(failures);
        match call::controller(identity).await {
            Ok((stream, peer)) => serve_requests(&state, OWN_CONNECTION, stream, peer).await,
            Err(retry_after) => wait = wait.max(retry_after),
        }
    }
}

/// Takes the push that answers a call. Returns whether it was accepted.
pub(crate) async fn serve_call(
    handler: Arc<PushHandler>,
    stream: Box<dyn Stream>,
    peer: IpAddr,
) -> Result<bool, ExitError> {
    let (state, mut inbox) = State::new(handler);
    serve_requests(&state, OWN_CONNECTION, stream, peer).await;

    // The queue stays open while a push is being processed, also if the connection broke.
    drop(state);

    while let Some(event) = inbox.recv().await {
        if let Event::Ended(result) = event {
            return result.map(|()| true);
        }
    }

    Ok(false)
}

fn spawn_connection(state: &Arc<State>, certificate: Arc<SingleCertAndKey>, id: u64, stream: TcpStream, peer: IpAddr) {
    let task_state = Arc::clone(state);
    let task = tokio::spawn(async move {
        match handshake(certificate, task_state.identity(), stream).await {
            Ok(stream) => serve_requests(&task_state, id, stream, peer).await,
            Err(why) => log::debug_limited(&format!("No TLS with {peer}: {}.", why.to_string().trim_end_matches('.'))),
        }
        task_state.connections().release(id);
    });
    state.connections().add(id, peer, task.abort_handle());
}

async fn serve_requests(state: &Arc<State>, id: u64, stream: Box<dyn Stream>, peer: IpAddr) {
    let last = Arc::new(AtomicBool::new(false));
    let service = service_fn(|request| {
        let state = Arc::clone(state);
        let last = Arc::clone(&last);
        Box::pin(async move { Ok::<_, !>(state.answer(request, id, peer, &last).await) })
    });

    let mut connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_MAX)
        .max_buf_size(HEAD_BYTES_MAX)
        .max_headers(HEADERS_MAX)
        // The push follows the proof on the same connection.
        .keep_alive(state.identity().is_some())
        .serve_connection(TokioIo::new(stream), service);
    let served = std::future::poll_fn(|cx| connection.poll_without_shutdown(cx)).await;
    if let Err(e) = served {
        log::debug_limited(&format!("Invalid request from {peer}: {e}."));
    }

    linger(connection.into_parts().io.into_inner()).await;
    if last.load(Ordering::Relaxed) {
        state.send(Event::Flushed).await;
    }
}

impl State {
    fn new(handler: Arc<PushHandler>) -> (Arc<Self>, mpsc::Receiver<Event>) {
        let (events, inbox) = mpsc::channel(EVENTS_MAX);
        (Arc::new(Self { handler, slot: Mutex::default(), connections: Mutex::default(), events }), inbox)
    }

    /// If there is one, each connection is with an authenticated controller.
    fn identity(&self) -> Option<&IdentityVolume> {
        self.handler.context.identity_volume.as_ref()
    }

    fn slot(&self) -> MutexGuard<'_, PushSlot> {
        self.slot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn send(&self, event: Event) {
        // Fails only after `serve` has returned, when no event matters.
        let _ = self.events.send(event).await;
    }

    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        id: u64,
        peer: IpAddr,
        last: &AtomicBool,
    ) -> Response<Full<Bytes>> {
        if let (Some(identity), &Method::GET, PROOF_PATH) = (self.identity(), request.method(), request.uri().path()) {
            return match identity.token() {
                Ok(token) => Response::new(Full::new(Bytes::from_owner(token))),
                Err(failure) => {
                    log::error(&failure.what);
                    response(answer::CANNOT_NOW, failure.what)
                }
            };
        }

        if request.uri().path() != PATH {
            return response(answer::NOT_FOUND, String::new());
        }
        if request.method() != Method::POST {
            return response(answer::METHOD_NOT_ALLOWED, answer::METHOD_TEXT.to_owned());
        }

        // A client that sends `Expect: 100-continue` gets the answer before it sends the body. Other clients send all
        // of it first.
        let discard = (!request.headers().contains_key(EXPECT)).then_some(DISCARD_BYTES_MAX);
        let read = timeout(BODY_MAX, body::read(request.into_body(), BODY_BYTES_MAX, discard)).await;
        let push = match read {
            Ok(Ok(body)) => Push::decode(&body),
            Ok(Err(body::Error::TooLarge)) => {
                log::debug_limited(&format!("Push from {peer} refused: longer than {BODY_BYTES_MAX} bytes."));
                return response(answer::TOO_LARGE, format!("At most {BODY_BYTES_MAX} bytes."));
            }
            Ok(Err(body::Error::Http(e))) => {
                log::debug_limited(&format!("Push from {peer} broke off: {e}."));
                return response(answer::NOT_A_PUSH, answer::NOT_A_PUSH_TEXT.to_owned());
            }
            Err(_) => {
                log::debug_limited(&format!("Push from {peer} refused: it took longer than {BODY_MAX:?}."));
                return response(answer::TOO_SLOW, "The request took too long.".to_owned());
            }
        };

        match push {
            Ok(push) => self.handle_push(push, id, peer, last).await,
            Err(e) => {
                log::debug_limited(&format!("Error decoding wrapped secret from {peer}: {e}."));
                response(answer::NOT_A_PUSH, answer::NOT_A_PUSH_TEXT.to_owned())
            }
        }
    }

    async fn handle_push(
        self: Arc<Self>,
        push: Push,
        id: u64,
        peer: IpAddr,
        last: &AtomicBool,
    ) -> Response<Full<Bytes>> {
        // Checked before the state: a sender that looks for another pod must not learn about this one.
        if let Some(mismatch) = recipient::mismatch(&self.handler.role.pod, &push) {
            log::debug_limited(&format!("Push from {peer} is meant for another pod: {mismatch}."));
            return response(answer::NOT_THIS_POD, format!("{mismatch}."));
        }

        let entry = self.slot().acquire();
        match entry {
            Admission::Admitted => {}
            Admission::Busy => return response(answer::BUSY, "Another push is being processed.".to_owned()),
            Admission::DoneEarlier { attempt } => {
                return response(answer::DONE_EARLIER, attempt.as_deref().map_or_default(attempt_body));
            }
            Admission::Ending { why } => return response(answer::NO_PUSH_CAN_MEND, why),
        }

        self.connections().release(id);
        log::debug(&format!("Received a push from {peer}, attempt id: {}.", push.attempt.as_deref().unwrap_or("none")));

        // In its own task: a sender that disconnects must not cancel the push halfway.
        let (result, outcome) = oneshot::channel();
        tokio::spawn(Arc::clone(&self).process(push, result));

        match outcome.await {
            Ok(outcome) => {
                last.store(outcome.is_final(), Ordering::Relaxed);
                let mut response = response(outcome.status, outcome.body);
                if let Some(secs) = outcome.retry_after {
                    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(secs));
                }

                response
            }
            // Only if the task panicked.
            Err(_) => response(500, String::new()),
        }
    }

    async fn process(self: Arc<Self>, mut push: Push, result: oneshot::Sender<PushOutcome>) {
        let outcome = self.handler.handle(&mut push).await;
        let end = outcome.is_final().then(|| outcome.failure.clone().map_or(Ok(()), Err));
        self.slot().release(outcome.result.clone());

        let Some(end) = end else {
            self.send(Event::Idle).await;
            // Fails if the sender has disconnected. The push was refused, so that changes nothing.
            let _ = result.send(outcome);
            return;
        };
        if let (Ok(()), Some(attempt)) = (&end, &push.attempt) {
            crate::exit::leave_message(&attempt_body(attempt));
        }

        self.send(Event::Ended(end)).await;
        if result.send(outcome).is_err() {
            log::debug("The sender disconnected before it got the answer. The credentials are written.");
            self.send(Event::Flushed).await;
        }
    }
}

fn response(status: u16, body: String) -> Response<Full<Bytes>> {
    let text = !body.is_empty();
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));

    if text {
        let plain = HeaderValue::from_static("text/plain; charset=utf-8");
        response.headers_mut().insert(CONTENT_TYPE, plain);
    }

    response
}
