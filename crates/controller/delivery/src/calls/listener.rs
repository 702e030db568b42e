//! The port for calls: TLS, one request with the pod's token, and then the push in the other direction.
//! It also takes the reports of `keep`.
//!
//! A client without a valid token causes no request for a pod, and none to Vault or the ledger.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use http::header::{AUTHORIZATION, CONNECTION, RETRY_AFTER, UPGRADE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsAcceptor;
use wire::limits::HEAD_BYTES_MAX;
use wire::proof::{CALL_PATH, PROTOCOL};
use wire::report::{self, Report};

use super::history::RequestKind;
use super::{AdmittedCall, Calls, RequestLimits};
use crate::ports::{DeliveryMetrics, TokenVerifier};
use crate::push::TlsPodClient;
use crate::reports::Reports;
use domain::call::CallError;
use domain::proof::ProvenPod;
use domain::report::Answer;
use tls::ClusterIdentity;
use util::accept;
use util::connection_limit::Slot;
use util::log_limit::LogLimit;

/// From the request to the answer: to verify the token, read the pod, and wait for its turn. A pod waits for 15 s.
const ADMIT_LIMIT: Duration = Duration::from_secs(10);

/// From the connection to the answer: 2 s more for the handshake and the request.
const ANSWER_LIMIT: Duration = Duration::from_secs(12);

pub struct CallListener {
    pub calls: Calls,
    pub reports: Reports,
    pub identity: ClusterIdentity,
    pub tokens: Arc<dyn TokenVerifier>,
    pub pod_client: Arc<TlsPodClient>,
    pub is_watched: Box<dyn Fn(&str) -> bool + Send + Sync>,
    /// Otherwise the controller has a Role, and may write no Event in a namespace that it does not watch.
    pub is_cluster_wide: bool,
    pub metrics: Arc<dyn DeliveryMetrics>,
    pub log_limit: LogLimit<(IpAddr, &'static str)>,
    pub limits: RequestLimits,
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + 'static> Stream for T {}

struct Admitted {
    call: AdmittedCall,
    caller: ProvenPod,
    upgrade: OnUpgrade,
}

impl CallListener {
    pub async fn run(self, listener: TcpListener) {
        let this = Arc::new(self);

        loop {
            let Some((stream, from)) = accept::or_pause("calls", listener.accept()).await else { continue };
            if stream.set_nodelay(true).is_ok() {
                this.accept(stream, SocketAddr::new(from.ip().to_canonical(), from.port()));
            }
        }
    }

    /// Serves the connection in a task of its own.
    pub(crate) fn accept(self: &Arc<Self>, stream: impl Stream, from: SocketAddr) {
        let this = Arc::clone(self);
        let slot = self.limits.for_connection(from.ip());

        tokio::spawn(async move {
            let admitted = tokio::select! {
                admitted = timeout(ANSWER_LIMIT, this.receive(stream, from.ip(), &slot)) => admitted.ok().flatten(),
                () = slot.evicted() => None,
            };
            drop(slot);

            if let Some(admitted) = admitted {
                let delivered = this.deliver(admitted, from).await;
                this.metrics.called(if delivered { "delivered" } else { "failed" });
            }
        });
    }

    async fn receive(&self, stream: impl Stream, from: IpAddr, slot: &Slot) -> Option<Admitted> {
        let stream = TlsAcceptor::from(self.identity.call_server()).accept(stream).await.ok()?;

        let admitted = OnceLock::new();
        let service = service_fn(|request| async {
            // The oldest connection is the one that is almost served, so a new one must not close it.
            slot.leave();
            Ok::<_, !>(self.answer(request, from, &admitted).await)
        });

        let mut builder = http1::Builder::new();
        builder.half_close(true).max_buf_size(HEAD_BYTES_MAX);
        builder.serve_connection(TokioIo::new(stream), service).with_upgrades().await.ok()?;
        admitted.into_inner()
    }

    async fn answer(
        &self,
        request: Request<Incoming>,
        from: IpAddr,
        admitted: &OnceLock<Admitted>,
    ) -> Response<String> {
        if request.method() == Method::POST && request.uri().path() == report::PATH {
            return self.answer_report(&request, from).await;
        }

        let upgrades = request.headers().get(UPGRADE).is_some_and(|protocol| protocol == PROTOCOL);
        if request.method() != Method::POST || request.uri().path() != CALL_PATH || !upgrades {
            return response(400, "close", "this port is for calls from pods".to_owned());
        }

        match self.admit(token(&request), from).await {
            Ok((call, caller)) => {
                let _ = admitted.set(Admitted { call, caller, upgrade: hyper::upgrade::on(request) });
                let mut response = response(101, "upgrade", String::new());
                response.headers_mut().insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
                response
            }
            Err(error) => {
                self.metrics.called(error.status().1);
                self.refuse("call", from, &error)
            }
        }
    }

    async fn answer_report(&self, request: &Request<Incoming>, from: IpAddr) -> Response<String> {
        let Some(report) = Report::parse(request.uri().query().unwrap_or_default()) else {
            self.metrics.reported("refused");
            return response(422, "close", "the report has an unknown code: upgrade the controller".to_owned());
        };

        match self.take_report(token(request), from, report).await {
            Ok(answer) => {
                self.metrics.reported("accepted");
                let mut response = response(report::ACCEPTED, "close", String::new());
                let restartable = HeaderValue::from_static(answer.restartable.code());
                response.headers_mut().insert(report::RESTARTABLE_HEADER, restartable);
                if answer.keeps_files {
                    response.headers_mut().insert(report::RESTART_HEADER, HeaderValue::from_static("under-way"));
                }
                if answer.restarts_in_place {
                    response.headers_mut().insert(report::IN_PLACE_HEADER, HeaderValue::from_static("now"));
                }
                response
            }
            Err(error) => {
                if error != CallError::NotLeading {
                    self.metrics.reported("refused");
                }
                self.refuse("report", from, &error)
            }
        }
    }

    pub(crate) async fn take_report(&self, token: &[u8], from: IpAddr, report: Report) -> Result<Answer, CallError> {
        let deadline = Instant::now() + ADMIT_LIMIT;
        let _permit = self.limits.for_report(from)?;

        let checking = self.limits.for_report_check()?;
        let caller = in_time(deadline, self.authenticate(token, from)).await?;
        drop(checking);

        let decision = in_time(deadline, self.reports.receive(&caller, from, report, deadline));
        self.decide(RequestKind::Report, &caller, decision).await
    }

    async fn admit(&self, token: &[u8], from: IpAddr) -> Result<(AdmittedCall, ProvenPod), CallError> {
        let deadline = Instant::now() + ADMIT_LIMIT;
        let _permit = self.limits.for_call(from)?;
        let caller = in_time(deadline, self.authenticate(token, from)).await?;

        let decision = in_time(deadline, self.calls.admit(&caller, from));
        Ok((self.decide(RequestKind::Call, &caller, decision).await?, caller))
    }

    /// Each request with a verified token passes here, so that no refusal is silent.
    async fn decide<T>(
        &self,
        kind: RequestKind,
        caller: &ProvenPod,
        decision: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let is_watched = (self.is_watched)(&caller.pod.namespace);
        let result = if is_watched { decision.await } else { Err(CallError::NotWatched) };

        if is_watched || self.is_cluster_wide {
            self.calls.record_answer(kind, &caller.pod, result.as_ref().err());
        }
        result
    }

    async fn authenticate(&self, token: &[u8], from: IpAddr) -> Result<ProvenPod, CallError> {
        // First, because the pod takes any other refusal for the leader's, whose keys and configuration may differ.
        if !self.calls.leads() {
            return Err(CallError::NotLeading);
        }
        Ok(self.tokens.verify(token, from).await?)
    }

    fn refuse(&self, what: &str, from: IpAddr, error: &CallError) -> Response<String> {
        let (status, label) = error.status();
        if *error != CallError::NotLeading
            && let Some(omitted) = self.log_limit.admit((from, label))
        {
            tracing::warn!(peer = %from, omitted, "refused a {what}: {error}");
        }

        let mut response = response(status, "close", error.to_string());
        if let Some(wait) = error.retry_after() {
            response.headers_mut().insert(RETRY_AFTER, wait.as_secs().into());
        }

        response
    }

    async fn deliver(&self, Admitted { call, caller, upgrade }: Admitted, from: SocketAddr) -> bool {
        let Ok(stream) = upgrade.await else { return false };
        let Ok(connection) = self.pod_client.reverse(stream, from, caller).await else { return false };
        call.deliver(connection).await
    }
}

fn token(request: &Request<Incoming>) -> &[u8] {
    let header = request.headers().get(AUTHORIZATION);
    header.and_then(|value| value.as_bytes().strip_prefix(b"Bearer ")).unwrap_or_default()
}

async fn in_time<T>(deadline: Instant, decision: impl Future<Output = Result<T, CallError>>) -> Result<T, CallError> {
    let late = |_| Err(CallError::Unavailable("the API server does not answer in time".into()));
    timeout_at(deadline, decision).await.unwrap_or_else(late)
}

fn response(status: u16, connection: &'static str, text: String) -> Response<String> {
    let mut response = Response::new(text);
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static(connection));
    response
}

#[cfg(test)]
mod tests {
    use async_trait::async_trait;
    use tls::Scope;

    use super::*;
    use crate::tests::env::TestEnv;
    use crate::tests::fixtures::{pod, token_of};
    use domain::proof::TokenError;

    struct Tokens;

    #[async_trait]
    impl TokenVerifier for Tokens {
        async fn verify(&self, token: &[u8], _: IpAddr) -> Result<ProvenPod, TokenError> {
            match token {
                b"unwatched" => Ok(token_of(&pod("web", "10.9.0.1"))),
                b"unverifiable" => Err(TokenError::Unverifiable("no review".into())),
                _ => Err(TokenError::Signature),
            }
        }
    }

    fn listener(env: &TestEnv) -> CallListener {
        let scope = Scope { namespace: "kv".into(), service: "kv".into(), cluster: String::new() };

        CallListener {
            calls: env.calls.clone(),
            reports: Reports::default(),
            identity: ClusterIdentity::derive(&scope, &"s".repeat(32).into(), None).unwrap(),
            tokens: Arc::new(Tokens),
            pod_client: Arc::new(TlsPodClient::new().unwrap()),
            is_watched: Box::new(|_| false),
            is_cluster_wide: true,
            metrics: Arc::new(env.clone()),
            log_limit: LogLimit::default(),
            limits: RequestLimits::default(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn controller_with_a_role_writes_no_event_in_another_namespace() {
        let env = TestEnv::new();
        let listener = CallListener { is_cluster_wide: false, ..listener(&env) };
        env.start();
        env.advance(1).await;

        let answer = listener.admit(b"unwatched", IpAddr::from([10, 9, 0, 1])).await;

        assert!(matches!(answer, Err(CallError::NotWatched)));
        assert_eq!(env.announced("CallRefused"), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_leader_judges_a_call() {
        let env = TestEnv::new();
        let listener = listener(&env);
        let statuses = async || {
            let mut statuses = Vec::new();
            for token in ["wrong", "unwatched", "unverifiable"] {
                let refusal = listener.admit(token.as_bytes(), IpAddr::from([10, 9, 0, 1])).await.err().unwrap();
                statuses.push(refusal.status().0);
            }
            statuses
        };
        assert_eq!(statuses().await, [421; 3]);

        env.start();
        env.advance(1).await;
        assert_eq!(statuses().await, [401, 403, 503]);
        assert_eq!(env.announced("CallRefused"), 1, "only the verified token has an Event");
    }
}
