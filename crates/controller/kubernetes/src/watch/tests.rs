//! The watch against a scripted API server, with paused time.

use futures::StreamExt;
use serde_json::json;
use tokio::time::Instant;

use super::*;
use crate::test_support::fake_api::{Answer, FakeApi, StreamEnd, bookmark, line, page, pod, status, table};

const A_DAY: Duration = Duration::from_secs(24 * 3600);

fn feed(api: &Arc<FakeApi>) -> Feed {
    Feed::new(api.client(), NamespaceFilter::Matching(Arc::new(|namespace: &str| namespace.starts_with("team"))))
}

fn say(event: &PodEvent) -> String {
    match event {
        PodEvent::Restarted => "restarted".into(),
        PodEvent::Applied(pod) => format!("seen {}", pod.reference.name),
        PodEvent::Removed(pod) => format!("left {}", pod.reference.name),
        PodEvent::Synced => "synced".into(),
    }
}

/// Collects events until the feed is silent for `quiet`.
async fn hear(feed: &Feed, quiet: Duration) -> Vec<String> {
    let (mut events, mut heard) = (feed.events(), Vec::new());
    while let Ok(Some(event)) = timeout(quiet, events.next()).await {
        heard.push(say(&event));
    }
    heard
}

fn synced_at(version: &str) -> Answer {
    Answer::Lines(vec![bookmark(version, true)], StreamEnd::Close)
}

fn hang() -> Answer {
    Answer::Lines(Vec::new(), StreamEnd::Hang)
}

fn idle() -> Answer {
    Answer::Lines(Vec::new(), StreamEnd::CloseAfter(Duration::from_secs(290)))
}

#[tokio::test(start_paused = true)]
async fn a_streaming_list_is_consistent_and_filtered() {
    let lines = vec![
        line("ADDED", &pod("team-a", "one", "5")),
        line("ADDED", &pod("other", "stranger", "6")),
        bookmark("7", true),
        line("MODIFIED", &pod("team-a", "one", "8")),
        bookmark("9", false),
        line("DELETED", &pod("team-a", "one", "10")),
    ];

    let api = FakeApi::new([Answer::Lines(lines, StreamEnd::Hang)], hang());
    let feed = feed(&api);
    assert_eq!(hear(&feed, Duration::from_secs(1)).await, ["restarted", "seen one", "synced", "seen one", "left one"]);
    assert!(feed.health().fresh());

    let asked = api.requests();
    assert_eq!(asked[0].path, "/api/v1/pods");
    assert!(asked[0].query.contains("fieldSelector=status.phase%21%3DRunning"), "{asked:?}");
    assert!(asked[0].query.contains("sendInitialEvents=true"), "{asked:?}");
    assert!(asked[0].query.ends_with("resourceVersion="), "an unset version is a consistent read: {asked:?}");

    let watched = "fieldSelector=status.phase%21%3DSucceeded%2Cstatus.phase%21%3DFailed";
    assert!(asked[1].query.contains(watched) && asked[1].query.ends_with("resourceVersion=7"), "{asked:?}");
}

/// A pod in phase `Running`, as after a restart of its node.
fn restarted(name: &str, version: &str) -> serde_json::Value {
    let mut pod = pod("team-a", name, version);
    pod["status"]["phase"] = json!("Running");
    pod
}

fn served(name: &str, version: &str) -> serde_json::Value {
    let mut pod = restarted(name, version);
    pod["status"]["initContainerStatuses"][0]["state"] = json!({"terminated": {"exitCode": 0}});
    pod
}

#[tokio::test(start_paused = true)]
async fn a_running_pod_is_seen_while_it_initialises_again() {
    let lines = vec![
        bookmark("7", true),
        line("MODIFIED", &served("one", "8")),
        line("MODIFIED", &restarted("one", "9")),
        line("MODIFIED", &served("one", "10")),
    ];
    let api = FakeApi::new([Answer::Lines(lines, StreamEnd::Hang)], hang());
    let heard = hear(&feed(&api), Duration::from_secs(1)).await;
    assert_eq!(heard, ["restarted", "synced", "left one", "seen one", "left one"]);
}

#[tokio::test(start_paused = true)]
async fn only_nodes_with_unready_pods_are_listed() {
    let listed = |pods: &[serde_json::Value]| Answer::Json(200, page("9", "", pods));
    let of_node = |node| format!("fieldSelector=spec.nodeName%3D{node}%2Cstatus.phase%3DRunning&");
    let all = || vec!["fieldSelector=status.phase%3DRunning&".to_owned()];

    let nodes: Vec<String> = (0..17).map(|n| format!("n{n}")).collect();
    let crowd: Vec<_> = nodes.iter().map(|node| ("0/1", node.as_str())).collect();
    let broken_off = Answer::Lines(vec![r#"{"rows": ["#.into()], StreamEnd::Break);
    for (tables, selectors) in [
        (vec![table(&[("1/1", "n1"), ("2/2", "n2")], "")], vec![]),
        (
            vec![table(&[("1/1", "n0"), ("0/1", "n1")], "more"), table(&[("1/2", "n2")], "")],
            ["n2", "n1"].map(of_node).into(),
        ),
        (vec![broken_off, table(&[("0/1", "n2")], "")], vec![of_node("n2")]),
        (vec![table(&crowd, "")], all()),
        // Servers and proxies without tables, or with other columns.
        (vec![listed(&[])], all()),
        (vec![Answer::Lines(vec!["<html>".into()], StreamEnd::Close)], all()),
        (vec![Answer::Json(200, json!({"columnDefinitions": [{"name": "Name"}], "rows": []}))], all()),
    ] {
        let pods = selectors.iter().map(|_| listed(&[served("done", "1"), restarted("again", "2")]));
        let api =
            FakeApi::new([Answer::Lines(vec![bookmark("7", true)], StreamEnd::Hang)].into_iter().chain(pods), hang());
        api.set_tables(tables);

        let heard = hear(&feed(&api), Duration::from_secs(1)).await;
        assert_eq!(heard, [vec!["restarted"], vec!["seen again"; selectors.len()], vec!["synced"]].concat());

        let asked = api.requests();
        assert!(selectors.iter().zip(&asked[1..]).all(|(selector, asked)| asked.query.contains(selector)), "{asked:?}");
        assert!(asked[selectors.len() + 1].query.ends_with("resourceVersion=7"), "{asked:?}");
    }
}

// etcd was restored from a backup: the watch's version is in the server's future, so the watch is silent.
#[tokio::test(start_paused = true)]
async fn a_restored_server_is_listed_again() {
    let newest = |version: &str| Answer::Json(200, page(version, "more", &[pod("team-a", "any", "1")]));
    let restored = Answer::Lines(vec![line("ADDED", &pod("team-a", "one", "5")), bookmark("6", true)], StreamEnd::Hang);
    let api = FakeApi::new([synced_at("900"), hang(), newest("6"), restored], hang());
    let heard = hear(&feed(&api), Duration::from_secs(60)).await;
    assert_eq!(heard, ["restarted", "synced", "restarted", "seen one", "synced"]);

    // A healthy server is checked every five minutes, not after each break.
    let cut = || Answer::Lines(Vec::new(), StreamEnd::CloseAfter(Duration::from_secs(60)));
    let api = FakeApi::new([synced_at("7"), cut(), newest("7"), cut(), cut(), cut(), idle(), newest("8")], idle());
    assert_eq!(hear(&feed(&api), A_DAY).await, ["restarted", "synced"]);
    assert_eq!(api.requests().iter().filter(|asked| asked.is_list()).count(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_single_namespace_is_requested_alone() {
    let api = FakeApi::new([], hang());
    let feed = Feed::new(api.client(), NamespaceFilter::One("team-a".into()));
    hear(&feed, Duration::from_secs(1)).await;
    assert_eq!(api.requests()[0].path, "/api/v1/namespaces/team-a/pods");
}

#[tokio::test(start_paused = true)]
async fn an_idle_watch_resumes_at_the_newest_bookmark() {
    let marked = vec![bookmark("9", true), bookmark("12", false)];
    let api = FakeApi::new([Answer::Lines(marked, StreamEnd::CloseAfter(Duration::from_secs(290)))], idle());
    let feed = feed(&api);
    assert_eq!(hear(&feed, A_DAY).await, ["restarted", "synced"]);

    let asked = api.requests();
    assert!(asked.iter().all(|asked| !asked.is_list()));
    assert_eq!(asked.len(), 24 * 3600 / 290 + 2);
    assert!(asked[2..].iter().all(|asked| asked.query.ends_with("resourceVersion=12")), "{:?}", asked[1]);
    assert_eq!(feed.health().counts().errors, 0);
}

#[tokio::test(start_paused = true)]
async fn watches_that_end_at_once_cause_no_busy_loop() {
    let api = FakeApi::new([synced_at("3")], Answer::Lines(Vec::new(), StreamEnd::Close));
    let feed = feed(&api);
    hear(&feed, Duration::from_secs(600)).await;

    let asked = api.requests();
    assert!((80..200).contains(&asked.len()), "{} requests in ten minutes", asked.len());
    assert!(asked.iter().all(|asked| !asked.is_list()), "the place is good: no list");
    assert!(feed.health().last_error().is_some());
}

#[tokio::test(start_paused = true)]
async fn broken_watches_delay_events_by_at_most_a_second() {
    let one_event = Answer::Lines(vec![line("MODIFIED", &pod("team-a", "one", "8"))], StreamEnd::Break);
    let api = FakeApi::new([synced_at("3")], one_event);
    let feed = feed(&api);
    let mut events = feed.events();
    let begun = Instant::now();

    for _ in 0..100 {
        events.next().await;
    }

    let asked = api.requests();
    assert!(begun.elapsed() > Duration::from_secs(40), "no busy loop: {:?}", begun.elapsed());
    assert!(asked.windows(2).all(|pair| pair[1].at - pair[0].at <= Duration::from_secs(1)));
}

#[tokio::test(start_paused = true)]
async fn an_expired_version_leads_to_one_new_list() {
    let gone = line("ERROR", &status(410, "Expired", "too old resource version: 3 (9)"));
    let api = FakeApi::new(
        [
            Answer::Lines(vec![line("ADDED", &pod("team-a", "one", "2")), bookmark("3", true), gone], StreamEnd::Close),
            Answer::Lines(vec![line("ADDED", &pod("team-a", "two", "9")), bookmark("10", true)], StreamEnd::Hang),
        ],
        hang(),
    );
    let feed = feed(&api);
    let heard = hear(&feed, Duration::from_secs(60)).await;
    assert_eq!(heard, ["restarted", "seen one", "synced", "restarted", "seen two", "synced"]);
    assert_eq!(feed.health().counts().restarts, 2);
    assert!(feed.health().last_error().is_none(), "it has recovered");
}

#[tokio::test(start_paused = true)]
async fn endless_410_answers_cause_no_busy_loop() {
    let api = FakeApi::new([], Answer::Json(410, status(410, "Expired", "too old")));
    hear(&feed(&api), Duration::from_secs(600)).await;
    assert!(api.requests().len() < 60, "{}", api.requests().len());
}

#[tokio::test(start_paused = true)]
async fn a_lost_connection_resumes_at_its_version() {
    let first = vec![bookmark("3", true), line("ADDED", &pod("team-a", "one", "4"))];
    let second = vec![line("MODIFIED", &pod("team-a", "one", "5"))];
    let api = FakeApi::new([Answer::Lines(first, StreamEnd::Break), Answer::Lines(second, StreamEnd::Hang)], hang());
    let feed = feed(&api);
    assert_eq!(hear(&feed, Duration::from_secs(60)).await, ["restarted", "synced", "seen one", "seen one"]);

    let asked = api.requests();
    assert!(asked[2].query.ends_with("resourceVersion=4"), "{asked:?}");
}

#[tokio::test(start_paused = true)]
async fn an_undecodable_pod_does_not_stop_the_watch() {
    let bad =
        json!({"metadata": {"namespace": "team-a", "name": "bad", "uid": "u", "resourceVersion": "6"}, "spec": "?"});
    let lines = vec![
        line("ADDED", &bad),
        bookmark("5", true),
        line("MODIFIED", &bad),
        line("ADDED", &json!({"metadata": null})),
        line("ADDED", &json!("not even an object")),
        line("ADDED", &pod("team-a", "good", "7")),
        line("DELETED", &bad),
    ];

    let api = FakeApi::new([Answer::Lines(lines, StreamEnd::Close)], hang());
    let feed = feed(&api);
    assert_eq!(hear(&feed, Duration::from_secs(60)).await, ["restarted", "synced", "seen good"]);
    assert_eq!(feed.health().counts().undecodable, 5);
    assert!(api.requests()[2].query.ends_with("resourceVersion=6"));
}

#[tokio::test(start_paused = true)]
async fn without_streaming_lists_pages_are_listed() {
    let bad = json!({"metadata": {"name": "bad"}, "spec": []});
    let api = FakeApi::new(
        [
            Answer::Json(422, status(422, "Invalid", "sendInitialEvents: Forbidden: the WatchList feature gate")),
            Answer::Json(200, page("", "more", &[pod("team-a", "one", "1"), bad])),
            Answer::Json(200, page("8", "", &[pod("team-a", "two", "2")])),
        ],
        Answer::Lines(vec![line("MODIFIED", &pod("team-a", "two", "9"))], StreamEnd::Hang),
    );
    let feed = feed(&api);
    let heard = hear(&feed, Duration::from_secs(60)).await;
    assert_eq!(heard, ["restarted", "seen one", "seen two", "synced", "seen two"]);

    let asked = api.requests();
    assert_eq!(asked.len(), 4);
    assert!(asked[2].query.contains("continue=more"));
    assert!(!asked[1].query.contains("resourceVersion="), "a consistent list: {asked:?}");
    assert!(asked[3].query.ends_with("resourceVersion=8") && !asked[3].query.contains("sendInitialEvents"));
    assert_eq!(feed.health().counts().undecodable, 1);
}

#[tokio::test(start_paused = true)]
async fn a_too_large_page_is_requested_in_parts() {
    let mut huge = pod("team-a", "huge", "1");
    huge["spec"]["containers"][0]["env"] = json!([{"name": "X", "value": "x".repeat(33 << 20)}]);

    let api = FakeApi::new(
        [
            Answer::Json(422, status(422, "Invalid", "sendInitialEvents: Forbidden: the WatchList feature gate")),
            Answer::Json(200, page("", "more", &[huge])),
            Answer::Json(200, page("8", "", &[pod("team-a", "one", "1")])),
        ],
        Answer::Lines(Vec::new(), StreamEnd::Hang),
    );
    let feed = feed(&api);
    assert_eq!(hear(&feed, Duration::from_secs(60)).await, ["restarted", "seen one", "synced"]);

    let asked = api.requests();
    assert!(asked[1].query.contains("limit=200") && asked[2].query.contains("limit=25"), "{asked:?}");
    assert!(!asked[2].query.contains("continue="), "a pod was left out");
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_streaming_list_times_out() {
    let api = FakeApi::new(
        [
            Answer::Lines(vec![line("ADDED", &pod("team-a", "one", "1"))], StreamEnd::Hang),
            Answer::Json(200, page("8", "", &[pod("team-a", "one", "1")])),
        ],
        hang(),
    );
    let feed = feed(&api);
    let begun = Instant::now();

    let mut events = feed.events();
    while !matches!(events.next().await, Some(PodEvent::Synced)) {}
    assert!(begun.elapsed() <= Duration::from_secs(21), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_too_large_version_leads_to_a_new_list() {
    let ahead = || Answer::Json(504, status(504, "Timeout", "Too large resource version: 900, current: 3"));
    let script = [synced_at("900"), ahead(), ahead(), ahead(), ahead(), ahead(), synced_at("4")];
    let api = FakeApi::new(script, hang());
    let feed = feed(&api);
    assert_eq!(hear(&feed, Duration::from_secs(60)).await, ["restarted", "synced", "restarted", "synced"]);
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_watch_is_retried_and_names_the_cause() {
    let api = FakeApi::new([], Answer::Json(403, status(403, "Forbidden", "pods is forbidden")));
    let feed = feed(&api);
    assert!(hear(&feed, Duration::from_secs(600)).await.is_empty());
    assert!(!feed.health().fresh());
    assert!(feed.health().last_error().unwrap().contains("pods is forbidden"));
    assert!((80..200).contains(&api.requests().len()), "{}", api.requests().len());
}

#[tokio::test(start_paused = true)]
async fn a_request_without_an_answer_is_retried() {
    let api = FakeApi::new([Answer::Never], Answer::Lines(vec![bookmark("3", true)], StreamEnd::Hang));
    assert_eq!(hear(&feed(&api), Duration::from_secs(60)).await, ["restarted", "synced"]);
}

#[tokio::test(start_paused = true)]
async fn a_dead_watch_is_replaced_soon_after_its_timeout() {
    let api = FakeApi::new([Answer::Lines(vec![bookmark("3", true)], StreamEnd::Hang)], hang());
    let feed = feed(&api);
    hear(&feed, Duration::from_secs(302)).await;
    assert_eq!(api.requests().len(), 3, "{:?}", api.requests());
}

#[tokio::test(start_paused = true)]
async fn a_pod_is_read_with_a_consistent_list() {
    let mut running = pod("team-a", "one", "4");
    running["status"]["phase"] = json!("Running");

    let api = FakeApi::new([Answer::Json(200, page("9", "", &[running]))], Answer::Json(200, page("9", "", &[])));
    let feed = feed(&api);
    let read = feed.read("team-a", "one").await.unwrap().unwrap();
    assert_eq!(read.phase, domain::pod::Phase::Running);
    assert_eq!(feed.read("team-a", "one").await.unwrap(), None);

    let asked = &api.requests()[0];
    assert_eq!(asked.path, "/api/v1/namespaces/team-a/pods");
    assert!(asked.query.contains("fieldSelector=metadata.name%3Done") && !asked.query.contains("resourceVersion"));
}

#[tokio::test(start_paused = true)]
async fn a_failed_read_never_means_an_absent_pod() {
    let api = FakeApi::new([Answer::Json(500, status(500, "InternalError", "etcd"))], Answer::Never);
    let feed = feed(&api);
    assert!(feed.read("team-a", "one").await.unwrap_err().to_string().contains("etcd"));
    assert!(feed.read("team-a", "one").await.unwrap_err().to_string().contains("10 s"));
    assert!(feed.read("team-a/../x", "one").await.is_err());
    assert_eq!(api.requests().len(), 2, "a namespace that is none is not asked for");
}

#[tokio::test(start_paused = true)]
async fn the_first_list_after_an_outage_does_not_wait() {
    let down = || Answer::Json(503, status(503, "ServiceUnavailable", "starting"));
    let gone = Answer::Json(410, status(410, "Expired", "too old resource version"));
    let script = [vec![synced_at("3")], (0..9).map(|_| down()).collect(), vec![gone, synced_at("9")]].concat();
    let api = FakeApi::new(script, hang());
    hear(&feed(&api), Duration::from_secs(60)).await;

    let asked = api.requests();
    assert!(asked[12].query.contains("sendInitialEvents"), "{asked:?}");
    assert!(asked[12].at - asked[11].at <= Duration::from_millis(250));
}
