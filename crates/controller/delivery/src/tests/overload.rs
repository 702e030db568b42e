//! More pods call and report than a slow API server can serve.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::join_all;
use tls::crypto::AnyCertificate;
use tls::{ClusterIdentity, Scope};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};
use tokio::time::{Instant, sleep};
use tokio_rustls::TlsConnector;
use util::log_limit::LogLimit;
use wire::report::{self, Failure, Report};

use super::env::TestEnv;
use super::fixtures::{pod, token_of};
use crate::calls::request_limits::busy;
use crate::calls::{CallListener, RequestLimits};
use crate::ports::{TokenVerifier, Workloads};
use crate::push::TlsPodClient;
use crate::reports::{Reports, Restarts};
use domain::ids::{PodRef, Timestamp};
use domain::pod::Pod;
use domain::problem::Problem;
use domain::proof::{ProvenPod, TokenError};
use domain::restart::{Obstacle, Origin, Owner, RestartLimits, Workload};

pub(super) const CALL: &str = "POST /v1/call HTTP/1.1\r\nconnection: upgrade\r\nupgrade: kv-push/1\r\n";
const SECOND: Duration = Duration::from_secs(1);

/// A token is the name of its pod, and its check takes this long.
struct Tokens(Duration);

#[async_trait]
impl TokenVerifier for Tokens {
    async fn verify(&self, token: &[u8], from: IpAddr) -> Result<ProvenPod, TokenError> {
        if !self.0.is_zero() {
            sleep(self.0).await;
        }
        Ok(token_of(&pod(str::from_utf8(token).unwrap(), &from.to_string())))
    }
}

/// The reads of a pod and of its ReplicaSet take this long each. The second fails, so no report is answered without reads.
struct SlowOwners(TestEnv);

#[async_trait]
impl Workloads for SlowOwners {
    async fn origin(&self, wanted: &PodRef) -> Result<Option<(Pod, Origin)>, Problem> {
        sleep(2 * self.0.with(|state| state.read_takes)).await;
        let number = wanted.name.trim_start_matches("pod-").parse().unwrap();
        let found = pod(&wanted.name, &address(number).to_string());

        Ok(Some((found, Origin::blocked(Obstacle::ApiServer("no answer".into())))))
    }

    async fn read(&self, _: &Owner) -> Result<Workload, Obstacle> {
        unreachable!("no pod has an owner")
    }

    async fn restart(&self, _: &Workload, _: Timestamp) -> Result<Option<Workload>, Obstacle> {
        unreachable!("no pod has an owner")
    }
}

pub(super) struct Port {
    pub(super) env: TestEnv,
    pub(super) listener: Arc<CallListener>,
}

pub(super) fn address(number: u32) -> IpAddr {
    Ipv4Addr::from_bits(0x0a09_0000 + number).into()
}

impl Port {
    pub(super) async fn new(read_takes: Duration, check_takes: Duration) -> Self {
        Self::with_restarts(read_takes, check_takes, false).await
    }

    async fn with_slow_owners(read_takes: Duration) -> Self {
        Self::with_restarts(read_takes, Duration::ZERO, true).await
    }

    async fn with_restarts(read_takes: Duration, check_takes: Duration, has_restarts: bool) -> Self {
        let env = TestEnv::new();
        env.with(|state| state.read_takes = read_takes);
        env.start();

        let workloads = Arc::new(SlowOwners(env.clone()));
        let restarts = has_restarts.then(|| Restarts { workloads, limits: RestartLimits::default() });
        let reports = Reports::default();
        let session = reports.clone();
        let ports = env.ports();
        let leadership = env.leadership();
        tokio::spawn(async move { session.run(ports, leadership, restarts).await });
        env.advance(1).await;

        let scope = Scope { namespace: "kv".into(), service: "kv".into(), cluster: String::new() };
        let listener = CallListener {
            calls: env.calls.clone(),
            reports,
            identity: ClusterIdentity::derive(&scope, &"s".repeat(32).into(), None).unwrap(),
            tokens: Arc::new(Tokens(check_takes)),
            pod_client: Arc::new(TlsPodClient::new().unwrap()),
            is_watched: Box::new(|_| true),
            is_cluster_wide: true,
            metrics: Arc::new(env.clone()),
            log_limit: LogLimit::default(),
            limits: RequestLimits::default(),
        };
        Self { env, listener: Arc::new(listener) }
    }

    /// Returns the token.
    pub(super) fn add_pod(&self, number: u32) -> String {
        let name = format!("pod-{number}");

        self.env.with(|state| state.found.insert(name.clone(), pod(&name, &address(number).to_string())));
        name
    }

    /// Returns the start of the response, which is empty if the connection was closed.
    pub(super) async fn send(&self, number: u32, head: &str) -> String {
        let token = self.add_pod(number);
        let (client, server) = duplex(1 << 14);
        self.listener.accept(server, (address(number), 1).into());

        let config = rustls::ClientConfig::builder_with_provider(tls::crypto::provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap().dangerous();
        let config = config.with_custom_certificate_verifier(Arc::new(AnyCertificate::default()));
        let connector = TlsConnector::from(Arc::new(config.with_no_client_auth()));
        let Ok(mut stream) = connector.connect(address(0).into(), client).await else { return String::new() };

        let mut response = Vec::with_capacity(1 << 10);
        let _closed = stream.write_all(format!("{head}authorization: Bearer {token}\r\n\r\n").as_bytes()).await;
        let _closed = stream.read_buf(&mut response).await;
        String::from_utf8(response).unwrap()
    }

    pub(super) async fn report(&self, number: u32) -> String {
        self.send(number, &format!("POST {}?{} HTTP/1.1\r\n", report::PATH, failing().query())).await
    }

    /// Thousands of handshakes would make the test slow. Returns whether the report is accepted.
    async fn report_without_tls(&self, number: u32) -> bool {
        self.accepts(number, failing()).await
    }

    async fn accepts(&self, number: u32, report: Report) -> bool {
        let result = self.listener.take_report(self.add_pod(number).as_bytes(), address(number), report).await;

        assert!(result.as_ref().err().is_none_or(|error| *error == busy()), "{:?}", result.err());
        result.is_ok()
    }

    /// 600 pods start within 10 s. Returns how many reports are accepted within 45 s.
    async fn flood(&self) -> usize {
        let end = Instant::now() + 45 * SECOND;
        let sidecars = (100..700).map(|number| async move {
            sleep((number - 100) * SECOND / 60).await;

            let mut pause = SECOND;
            while Instant::now() < end {
                if self.report_without_tls(number).await {
                    return Instant::now() < end;
                }

                sleep(pause).await;
                pause *= 2;
            }
            false
        });

        join_all(sidecars).await.into_iter().filter(|is_accepted| *is_accepted).count()
    }

    async fn call_each_three_seconds(&self) {
        for number in 1..8 {
            sleep(3 * SECOND).await;

            let start = Instant::now();
            let response = self.send(number, CALL).await;
            assert!(response.starts_with("HTTP/1.1 101"), "{response:?}");
            assert!(start.elapsed() < 5 * SECOND);
        }
    }
}

pub(super) fn failing() -> Report {
    Report { failure: Some(Failure::VaultUnavailable), ..Report::default() }
}

fn outdated() -> Report {
    Report { outdated: true, ..Report::default() }
}

fn is_accepted(response: &str) -> bool {
    response.starts_with(&format!("HTTP/1.1 {}", report::ACCEPTED))
}

#[tokio::test(start_paused = true)]
async fn slow_api_server_stays_busy_and_calls_go_first() {
    // The second check of a token is a TokenReview.
    for check_takes in [Duration::ZERO, SECOND] {
        let port = Port::new(SECOND, check_takes).await;

        let (accepted, ()) = tokio::join!(port.flood(), port.call_each_three_seconds());

        assert!(accepted >= 250, "{accepted} with {check_takes:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_read_starts_too_late_for_its_report() {
    let port = Port::new(7 * SECOND, Duration::ZERO).await;
    let responses = join_all((0..10).map(|number| port.report(number))).await;

    let is_busy = |response: &&String| response.starts_with("HTTP/1.1 503") && response.contains("is busy");
    assert_eq!(responses.iter().filter(|response| is_accepted(response)).count(), 8);
    assert_eq!(responses.iter().filter(is_busy).count(), 2);
}

#[tokio::test(start_paused = true)]
async fn outdated_pod_keeps_time_for_the_reads_of_its_owner() {
    let port = Port::with_slow_owners(2 * SECOND).await;
    let head = format!("POST {}?{} HTTP/1.1\r\n", report::PATH, outdated().query());

    let first = join_all((0..8).map(|number| port.send(number, &head)));
    let later = async {
        sleep(SECOND).await;
        port.send(8, &head).await
    };
    let (first, later) = tokio::join!(first, later);

    assert!(first.iter().all(|response| is_accepted(response)), "{first:?}");
    assert!(later.contains("is busy"), "its reads would end after 11 s: {later}");
}

#[tokio::test(start_paused = true)]
async fn repeated_report_passes_those_that_wait_for_a_read() {
    let port = Port::new(SECOND, Duration::ZERO).await;
    assert!(port.report_without_tls(0).await);

    let repeated = async {
        for _ in 0..8 {
            sleep(5 * SECOND).await;
            assert!(port.report_without_tls(0).await);
        }
    };
    tokio::join!(port.flood(), repeated);
}

#[tokio::test(start_paused = true)]
async fn reports_leave_token_reviews_for_calls() {
    let port = Port::new(Duration::ZERO, SECOND).await;
    let results = join_all((0..100).map(|number| port.report_without_tls(number))).await;

    assert_eq!(results.into_iter().filter(|is_accepted| *is_accepted).count(), 64);
}

#[tokio::test(start_paused = true)]
async fn one_address_cannot_exhaust_the_limits() {
    let port = Port::new(Duration::ZERO, 5 * SECOND).await;
    let flood = join_all((0..1_000).map(|_| port.listener.take_report(b"forged", address(1), failing())));
    let other = async {
        sleep(SECOND).await;
        port.report_without_tls(2).await
    };

    assert!(tokio::join!(flood, other).1);
    assert!(port.report_without_tls(1).await, "its finished requests do not count");
}

// A sidecar keeps its old files for only 10 s without an answer.
#[tokio::test(start_paused = true)]
async fn moderate_burst_is_not_refused() {
    let port = Port::new(SECOND * 4 / 10, Duration::ZERO).await;

    assert!(!join_all((0..100).map(|number| port.report_without_tls(number))).await.contains(&false));
}

#[tokio::test(start_paused = true)]
async fn moderate_burst_of_outdated_pods_is_not_refused() {
    let port = Port::with_slow_owners(SECOND / 5).await;

    assert!(!join_all((0..72).map(|number| port.accepts(number, outdated()))).await.contains(&false));
}

#[tokio::test(start_paused = true)]
async fn other_reports_do_not_starve_an_outdated_pod() {
    let port = Port::with_slow_owners(SECOND).await;

    let others = join_all((1..=32).map(|number| port.report_without_tls(number)));
    let later = async {
        sleep(SECOND / 10).await;
        port.accepts(0, outdated()).await
    };

    assert!(tokio::join!(others, later).1);
}

#[tokio::test(start_paused = true)]
async fn outdated_pod_is_not_forgotten_while_it_is_refused() {
    let port = Port::with_slow_owners(SECOND).await;
    assert!(port.accepts(0, outdated()).await);

    for _ in 0..4 {
        sleep(20 * SECOND).await;

        // These fill the queue.
        let others = join_all((1..=200).map(|number| port.accepts(number, outdated())));
        let repeated = async {
            sleep(SECOND / 10).await;
            port.accepts(0, outdated()).await
        };
        assert!(!tokio::join!(others, repeated).1);
    }

    assert!(port.listener.reports.status(&pod("pod-0", "10.9.0.0").reference.uid).unwrap().is_outdated);
}

#[tokio::test(start_paused = true)]
async fn pod_keeps_and_withdraws_its_report_while_reads_hang() {
    let port = Port::with_slow_owners(SECOND).await;
    let uid = pod("pod-0", "10.9.0.0").reference.uid;
    assert!(port.accepts(0, outdated()).await);
    port.env.with(|state| state.read_takes = 60 * SECOND);

    let times_out = async |report| {
        let error = port.listener.take_report(b"pod-0", address(0), report).await.err().unwrap();
        assert_eq!(error.to_string(), "the API server does not answer in time");
    };

    for _ in 0..24 {
        sleep(20 * SECOND).await;
        times_out(outdated()).await;
    }
    assert!(port.listener.reports.status(&uid).unwrap().is_outdated);

    times_out(Report::default()).await;
    assert!(port.listener.reports.status(&uid).is_none());
}

// The handler of a report goes on if its connection breaks.
#[tokio::test(start_paused = true)]
async fn slow_request_does_not_overwrite_its_withdrawal() {
    let port = Port::with_slow_owners(2 * SECOND).await;
    let token = port.add_pod(0);

    let request = port.listener.take_report(token.as_bytes(), address(0), outdated());
    let withdrawal = async {
        sleep(SECOND).await;
        port.accepts(0, Report::default()).await
    };

    assert!(tokio::join!(request, withdrawal).1);
    assert!(port.listener.reports.status(&pod("pod-0", "10.9.0.0").reference.uid).is_none());
}

#[tokio::test(start_paused = true)]
async fn stolen_token_does_not_supersede_a_slow_request() {
    let port = Port::with_slow_owners(2 * SECOND).await;

    let stolen = async {
        sleep(SECOND).await;
        port.listener.take_report(b"pod-0", address(1), Report::default()).await.is_ok()
    };

    assert_eq!(tokio::join!(port.accepts(0, outdated()), stolen), (true, false));
}

#[tokio::test(start_paused = true)]
async fn recovery_has_one_event_while_reads_are_slow() {
    let port = Port::with_slow_owners(SECOND).await;
    assert!(port.accepts(0, failing()).await);

    let mut recovered = outdated();
    recovered.recovered = true;
    assert!(port.accepts(0, recovered).await);

    sleep(10 * SECOND).await;
    assert_eq!(port.env.announced("SecretRefreshRecovered"), 1);
}

#[tokio::test(start_paused = true)]
async fn reports_of_an_address_leave_room_for_its_call() {
    let port = Port::new(Duration::ZERO, 2 * SECOND).await;

    let reports = join_all((0..8).map(|_| port.listener.take_report(b"neighbour", address(1), failing())));
    let call = async {
        sleep(SECOND).await;
        port.send(1, CALL).await
    };

    let (_, response) = tokio::join!(reports, call);
    assert!(response.starts_with("HTTP/1.1 101"), "{response:?}");
}

#[tokio::test(start_paused = true)]
async fn idle_connections_close_only_each_other() {
    let port = Port::new(Duration::ZERO, 2 * SECOND).await;

    let idle = async {
        sleep(SECOND).await;

        let mut clients = Vec::new();
        for number in 1..300 {
            let (client, server) = duplex(64);
            port.listener.accept(server, (address(number), 1).into());
            clients.push(client);
        }

        let start = Instant::now();
        assert_eq!((clients[0].read(&mut [0]).await.unwrap(), start.elapsed()), (0, Duration::ZERO));
        clients
    };
    let (response, _) = tokio::join!(port.report(0), idle);
    assert!(is_accepted(&response), "{response:?}");
}
