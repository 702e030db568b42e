use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use tokio::time::Instant;
use verdicts::{Answers, Selection, State, Times};

use super::logs::LOG_LIMIT;
use super::*;

const SUMMARY: &str = r#"secrets={"sources":[{"source":"db/creds/a","kind":"lease"}]}"#;

/// `script` gets the URL and the number of the request. Without a response, the request hangs.
fn cluster(script: fn(&str, usize) -> Option<Response<String>>) -> Cluster {
    let count = AtomicUsize::new(0);
    let service = tower::service_fn(move |request: http::Request<Body>| {
        let response = script(&request.uri().to_string(), count.fetch_add(1, Ordering::Relaxed));
        async {
            let Some(response) = response else { return std::future::pending().await };
            Ok::<_, !>(response.map(|body| Body::from(body.into_bytes())))
        }
    });
    Cluster {
        client: Client::new(service, "shop").into(),
        scope: String::new(),
        list: "/pods?".to_owned(),
        labels: String::new(),
    }
}

fn page(nodes: &[&str], next: &str) -> Response<String> {
    let env = json!([{"name": "SECRET_FILES", "value": "a=db/creds/a#k"}, {"name": "VAULT_AUTH_ROLE"}]);
    let containers = json!([{"name": "init", "env": env}, {"name": "keep", "args": ["keep"], "env": env}]);
    let statuses = json!([{"name": "init", "state": {"terminated": {}}}, {"name": "keep", "state": {"running": {}}}]);
    let pod = |node| {
        let spec = json!({"nodeName": node, "initContainers": containers});
        json!({"metadata": {"namespace": "shop", "name": node}, "spec": spec, "status": {"initContainerStatuses": statuses}})
    };

    Response::new(
        json!({"metadata": {"continue": next}, "items": nodes.iter().map(pod).collect::<Value>()}).to_string(),
    )
}

fn state(pod: &Pod) -> State {
    pod.verdicts(&Selection::default(), &Answers::default(), Times::default())[0].state
}

fn busy() -> Response<String> {
    Response::builder().status(429).header("retry-after", "20").body(String::new()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn list_follows_pages_and_retry_after() {
    let begin = Instant::now();
    let cluster = cluster(|url, number| match number {
        0 => Some(page(&["a"], "b=")),
        1 => Some(busy()),
        2 => Some(Response::new(" ".repeat(17 << 20))),
        _ => url.ends_with("limit=125&continue=b%3D").then(|| page(&["b"], "")),
    });
    assert_eq!((cluster.pods_and_version(Pod::of).await.unwrap().0.len(), begin.elapsed().as_secs()), (2, 20));
}

#[tokio::test(start_paused = true)]
async fn server_that_stays_busy_is_an_error() {
    let error = cluster(|_, _| Some(busy())).pods_and_version(Pod::of).await.err().unwrap();
    assert!(error.to_string().contains("429"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn silent_nodes_cost_one_time_limit() {
    let cluster = cluster(|url, number| match number {
        0 => Some(page(&["dead-1", "dead-2", "working"].repeat(100), "")),
        _ => url.contains("/working/").then(|| Response::new(SUMMARY.to_owned())),
    });

    let begin = Instant::now();
    let mut pods = cluster.pods_and_version(Pod::of).await.unwrap().0;
    cluster.read_logs(&mut pods, &Selection::default()).await;
    assert_eq!(begin.elapsed(), LOG_LIMIT);

    for pod in pods {
        let expected = if pod.node == "working" { State::Unproven } else { State::Unknown };
        assert_eq!(state(&pod), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn failed_log_concerns_one_pod() {
    let cluster = cluster(|_, number| match number {
        0 => Some(page(&["node"; 20], "")),
        1 => Some(Response::builder().status(500).body(String::new()).unwrap()),
        2 => None,
        _ => Some(Response::new(SUMMARY.to_owned())),
    });

    let mut pods = cluster.pods_and_version(Pod::of).await.unwrap().0;
    cluster.read_logs(&mut pods, &Selection::default()).await;

    assert_eq!(pods.iter().filter(|pod| state(pod) == State::Unknown).count(), 2);
}

async fn events_of(script: fn(&str, usize) -> Option<Response<String>>) -> (Vec<String>, Result<String, WatchError>) {
    let mut seen = Vec::new();
    let result = cluster(script)
        .watch("1", |event| {
            seen.push(match event {
                PodEvent::Started => "started".to_owned(),
                PodEvent::Changed(pod) => format!("changed {}", pod.name()),
                PodEvent::Deleted(pod) => format!("deleted {}", pod.name()),
                PodEvent::Bookmark => "bookmark".to_owned(),
            });
        })
        .await;

    (seen, result)
}

#[tokio::test]
async fn watch_returns_the_last_version() {
    const LINES: &str = r#"{"type": "ADDED", "object": {"metadata": {"name": "a", "resourceVersion": "2"}}}
        {"type": "DELETED", "object": {"metadata": {"name": "a", "resourceVersion": "3"}}}
        {"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "4"}, "spec": {"containers": null}}}
"#;

    let (seen, result) = events_of(|_, _| Some(Response::new(LINES.to_owned()))).await;
    assert_eq!(seen, ["started", "changed a", "deleted a", "bookmark"]);
    assert_eq!(result.unwrap(), "4");
}

#[tokio::test(start_paused = true)]
async fn watch_that_may_have_lost_an_event_is_an_error() {
    const EXPIRED: &str = "{\"type\": \"ERROR\", \"object\": {\"status\": \"Failure\", \"code\": 410}}\n";

    let (_, expired) = events_of(|_, _| Some(Response::new(EXPIRED.to_owned()))).await;
    assert!(matches!(expired, Err(WatchError::Expired)));

    for (_, result) in [
        events_of(|_, _| Some(Response::new(EXPIRED.replace("410", "500")))).await,
        events_of(|_, _| Some(Response::new("{\"type\": \"ADD".to_owned()))).await,
        events_of(|_, _| Some(Response::new(" ".repeat(17 << 20)))).await,
        events_of(|_, _| Some(busy())).await,
        events_of(|_, _| None).await,
    ] {
        assert!(matches!(result, Err(WatchError::Failed(_))));
    }
}

#[tokio::test]
async fn refused_patch_shows_no_variable() {
    let cluster = cluster(|_, _| {
        let status = json!({"message": "pod updates may not change fields\n- \"Value\": \"password\""});
        Some(Response::builder().status(422).body(status.to_string()).unwrap())
    });

    let pod = PodReference { namespace: "shop".to_owned(), name: "web".to_owned(), uid: String::new() };
    assert_eq!(cluster.set_refresh(&pod, "").await.unwrap_err().to_string(), "pod updates may not change fields");
}
