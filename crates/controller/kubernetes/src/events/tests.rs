//! The recorder against a scripted API server, with paused time.

use serde_json::Value;

use super::*;
use crate::test_support::fake_api::{Answer, FakeApi, RecordedRequest, status};
use domain::ids::{AttemptId, PodUid, Timestamp};

/// Shows 2026-08-01T10:00:00Z at the given instant.
struct FakeClock(Instant);

impl Clock for FakeClock {
    fn now(&self) -> Timestamp {
        Timestamp(1_785_578_400_000).plus(self.0.elapsed())
    }
}

fn fake_clock() -> Arc<FakeClock> {
    Arc::new(FakeClock(Instant::now()))
}

fn mk_pod(namespace: &str, name: &str) -> PodRef {
    PodRef { namespace: namespace.into(), name: name.into(), uid: PodUid::from(name) }
}

fn sealed() -> Announcement {
    Announcement::VaultUnavailable("sealed".into())
}

fn delivered() -> Announcement {
    Announcement::Delivered { attempt: AttemptId::from("x1"), after: Duration::from_millis(7) }
}

fn accepts() -> Answer {
    Answer::Json(201, Value::Object(serde_json::Map::new()))
}

fn forbidden() -> Answer {
    Answer::Json(403, status(403, "Forbidden", "cannot create resource"))
}

fn start(api: &Arc<FakeApi>) -> (KubeEventRecorder, CancellationToken) {
    let (recorder, writer) = KubeEventRecorder::new(api.client(), "kubernetes-vault-0", fake_clock());
    let stop = CancellationToken::new();
    tokio::spawn(writer.run(stop.clone()));
    (recorder, stop)
}

async fn after(api: &Arc<FakeApi>, time: Duration) -> Vec<RecordedRequest> {
    sleep(time).await;
    api.requests()
}

#[tokio::test(start_paused = true)]
async fn an_announcement_becomes_an_event_on_its_pod() {
    let api = FakeApi::new([], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "web-0"), sealed());

    let asked = after(&api, Duration::from_secs(1)).await;
    assert_eq!((asked.len(), &*asked[0].method), (1, "POST"));
    assert_eq!(asked[0].path, "/apis/events.k8s.io/v1/namespaces/team-a/events");

    let event = &asked[0].body;
    assert_eq!(event["regarding"]["uid"], "web-0");
    assert_eq!(event["regarding"]["kind"], "Pod");
    assert_eq!((&event["type"], &event["reason"]), (&json!("Warning"), &json!("VaultUnavailable")));
    assert_eq!(event["reportingController"], "kubernetes-vault");
    assert_eq!(event["reportingInstance"], "kubernetes-vault-0");
    assert_eq!(event["eventTime"], "2026-08-01T10:00:00.000000Z");
    assert_eq!(recorder.counters().written(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_long_note_is_truncated() {
    let api = FakeApi::new([], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "web-0"), Announcement::VaultUnavailable("ä".repeat(2_000).into()));
    let asked = after(&api, Duration::from_secs(1)).await;
    let note = asked[0].body["note"].as_str().unwrap();
    assert!((NOTE_BYTES - 3..=NOTE_BYTES).contains(&note.len()), "{}", note.len());
}

#[tokio::test(start_paused = true)]
async fn a_repeated_cause_counts_one_event_up() {
    let api = FakeApi::new([], accepts());
    let (recorder, _stop) = start(&api);
    for _ in 0..60 {
        recorder.announce(&mk_pod("team-a", "web-0"), sealed());
        sleep(Duration::from_secs(5)).await;
    }

    let asked = after(&api, Duration::from_secs(600)).await;
    let kinds: Vec<_> = asked.iter().map(|asked| asked.method.as_str()).collect();
    assert_eq!(kinds, ["POST", "PATCH", "PATCH", "PATCH"], "{asked:?}");
    assert_eq!(asked.last().unwrap().body["series"]["count"], 60, "the last held back ones are not lost");

    let name = asked[0].body["metadata"]["name"].as_str().unwrap();
    assert!(asked[1..].iter().all(|asked| asked.path.ends_with(name)));
}

#[tokio::test(start_paused = true)]
async fn an_event_has_the_time_of_its_announcement() {
    let api = FakeApi::new([], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "web-0"), sealed());
    sleep(Duration::from_secs(10)).await;
    recorder.announce(&mk_pod("team-a", "web-0"), sealed());

    let asked = after(&api, Duration::from_secs(600)).await;
    assert_eq!(asked.len(), 2);
    assert_eq!(asked[1].body["series"]["lastObservedTime"], "2026-08-01T10:00:10.000000Z");
}

#[tokio::test(start_paused = true)]
async fn each_stolen_token_is_announced() {
    let api = FakeApi::new([], accepts());
    let (recorder, _stop) = start(&api);
    for attempt in ["first", "second"] {
        let used = Announcement::TokenUsedByAnother(AttemptId::from(attempt));
        recorder.announce(&mk_pod("team-a", "web-0"), used);
        sleep(Duration::from_secs(1)).await;
    }

    let asked = after(&api, Duration::from_secs(600)).await;
    let notes: Vec<&str> = asked.iter().map(|asked| asked.body["note"].as_str().unwrap()).collect();
    assert!(notes.len() == 2 && notes[0].contains("first") && notes[1].contains("second"), "{notes:?}");
}

// A missing permission for Events is one warning, not a failure.
#[tokio::test(start_paused = true)]
async fn a_forbidden_namespace_is_retried_within_seconds() {
    let api = FakeApi::new([forbidden(), forbidden()], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "p"), sealed());
    sleep(FORBIDDEN_RETRY_DELAY + Duration::from_millis(100)).await;

    for n in 0..100 {
        recorder.announce(&mk_pod("team-a", &n.to_string()), sealed());
    }

    recorder.announce(&mk_pod("team-b", "q"), sealed());
    assert_eq!(after(&api, Duration::from_secs(1)).await.len(), 3);
    assert_eq!(recorder.counters().dropped(), 100);

    sleep(Duration::from_secs(1)).await;
    recorder.announce(&mk_pod("team-a", "p"), sealed());
    assert_eq!(after(&api, Duration::from_secs(1)).await.len(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_lasting_403_is_retried_less_and_less_often() {
    let api = FakeApi::new([], forbidden());
    let (recorder, _stop) = start(&api);
    for n in 0..600 {
        recorder.announce(&mk_pod("team-a", &n.to_string()), sealed());
        sleep(Duration::from_secs(1)).await;
    }

    assert!((14..30).contains(&api.requests().len()), "{} requests in ten minutes", api.requests().len());
}

// An API server that has just started answers like this.
#[tokio::test(start_paused = true)]
async fn a_single_403_does_not_forbid_a_namespace() {
    let api = FakeApi::new([forbidden()], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "p"), sealed());
    recorder.announce(&mk_pod("team-a", "q"), sealed());
    assert_eq!(after(&api, FORBIDDEN_RETRY_DELAY * 2).await.len(), 3);
    assert_eq!((recorder.counters().written(), recorder.counters().dropped()), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn a_terminating_namespace_is_not_forbidden() {
    let ending = status(403, "Forbidden", "forbidden: namespace team-a because it is being terminated");
    let api = FakeApi::new([Answer::Json(403, ending)], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "p"), sealed());
    recorder.announce(&mk_pod("team-a", "q"), sealed());
    assert_eq!(after(&api, Duration::from_secs(1)).await.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_failed_event_is_retried_once_and_then_dropped() {
    let busy = || Answer::Json(500, status(500, "InternalError", "etcd"));
    let api = FakeApi::new([busy(), Answer::Never], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "p"), sealed());
    sleep(Duration::from_secs(30)).await;
    assert_eq!(recorder.counters().failed(), 1);

    recorder.announce(&mk_pod("team-a", "p"), sealed());
    let asked = after(&api, Duration::from_secs(1)).await;
    assert_eq!((asked.len(), &*asked[2].method), (3, "POST"));
}

#[tokio::test(start_paused = true)]
async fn an_event_with_a_lost_answer_is_written_once() {
    let lost = Answer::Json(500, status(500, "InternalError", "etcd timed out"));
    let exists = Answer::Json(409, status(409, "AlreadyExists", "it exists"));
    let api = FakeApi::new([lost, exists], accepts());
    let (recorder, _stop) = start(&api);
    recorder.announce(&mk_pod("team-a", "web-0"), sealed());
    assert_eq!(after(&api, Duration::from_secs(65)).await.len(), 2);
    assert_eq!((recorder.counters().written(), recorder.counters().failed()), (1, 0));

    recorder.announce(&mk_pod("team-a", "web-0"), sealed());
    let asked = after(&api, Duration::from_secs(1)).await;
    assert_eq!((asked.len(), &*asked[2].method), (3, "PATCH"));
}

#[tokio::test(start_paused = true)]
async fn a_deleted_event_is_created_again() {
    let script = [accepts(), Answer::Json(404, status(404, "NotFound", "not found"))];
    let api = FakeApi::new(script, accepts());
    let (recorder, _stop) = start(&api);
    for _ in 0..3 {
        recorder.announce(&mk_pod("team-a", "p"), sealed());
        sleep(Duration::from_secs(61)).await;
    }

    let kinds: Vec<_> = api.requests().iter().map(|asked| asked.method.clone()).collect();
    assert_eq!(kinds, ["POST", "PATCH", "POST"]);
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_drops_events_but_keeps_warnings() {
    let api = FakeApi::new([], Answer::Never);
    let (recorder, _stop) = start(&api);
    let begun = Instant::now();

    for n in 0..2 * QUEUE {
        recorder.announce(&mk_pod("team-a", &n.to_string()), delivered());
    }

    assert_eq!(recorder.queue.capacity(), RESERVED_FOR_WARNINGS);

    recorder.announce(&mk_pod("team-a", "bad"), sealed());
    assert_eq!(recorder.queue.capacity(), RESERVED_FOR_WARNINGS - 1);
    assert_eq!(begun.elapsed(), Duration::ZERO);
    assert!(recorder.counters().dropped() > 0);
}

#[tokio::test(start_paused = true)]
async fn queued_events_are_written_at_shutdown() {
    let api = FakeApi::new([], accepts());
    let (recorder, writer) = KubeEventRecorder::new(api.client(), "i", fake_clock());
    for n in 0..150 {
        recorder.announce(&mk_pod("team-a", &n.to_string()), delivered());
    }

    let (stop, begun) = (CancellationToken::new(), Instant::now());
    stop.cancel();
    writer.run(stop).await;
    assert_eq!(api.requests().len(), 150);
    assert!(begun.elapsed() <= DRAIN_LIMIT);
}

#[tokio::test(start_paused = true)]
async fn shutdown_ends_the_rate_limit() {
    let api = FakeApi::new([], accepts());
    let (recorder, stop) = start(&api);
    for n in 0..1_000 {
        recorder.announce(&mk_pod("team-a", &n.to_string()), delivered());
    }

    let before = after(&api, Duration::from_secs(1)).await.len();
    assert!((60..100).contains(&before), "{before} in the first second");

    stop.cancel();
    assert_eq!(after(&api, Duration::from_millis(1)).await.len(), 1_000);
}

#[tokio::test(start_paused = true)]
async fn a_hanging_write_does_not_delay_shutdown() {
    let api = FakeApi::new([], Answer::Never);
    let (recorder, writer) = KubeEventRecorder::new(api.client(), "i", fake_clock());
    let stop = CancellationToken::new();
    let writer = tokio::spawn(writer.run(stop.clone()));
    recorder.announce(&mk_pod("team-a", "p"), sealed());
    sleep(Duration::from_secs(1)).await;

    let begun = Instant::now();
    stop.cancel();
    writer.await.unwrap();
    assert_eq!(begun.elapsed(), DRAIN_LIMIT);
}
