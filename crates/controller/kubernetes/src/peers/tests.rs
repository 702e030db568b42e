//! Peer discovery against a scripted API server, with paused time.

mod unlisted;

use std::net::IpAddr;

use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::test_support::fake_api::{Answer, FakeApi, StreamEnd, bookmark, line, status};
use domain::ids::PodUid;
use domain::peers::PodState;

fn endpoint(name: &str, address: &str, conditions: &Value) -> Value {
    json!({"addresses": [address], "conditions": conditions,
           "targetRef": {"kind": "Pod", "namespace": "kv", "name": name, "uid": format!("uid-{name}")}})
}

fn serving(yes: bool) -> Value {
    json!({"ready": true, "serving": yes, "terminating": false})
}

fn slice(family: &str, endpoints: &[Value]) -> Value {
    json!({"metadata": {"name": format!("kv-{family}"), "namespace": "kv"}, "addressType": family,
           "endpoints": endpoints, "ports": null})
}

fn slices(items: &[Value]) -> Answer {
    let list = json!({"kind": "EndpointSliceList", "apiVersion": "discovery.k8s.io/v1",
                      "metadata": {"resourceVersion": "7"}, "items": items});
    Answer::Json(200, list)
}

fn endpoints(ready: &[&str], not_ready: &[&str]) -> Answer {
    let addresses = |names: &[&str]| -> Vec<Value> {
        let address = |(n, name): (usize, &&str)| json!({"ip": format!("10.0.0.{n}"), "targetRef": {"kind": "Pod", "name": name, "uid": format!("uid-{name}")}});
        names.iter().enumerate().map(address).collect()
    };
    let subset = json!({"addresses": addresses(ready), "notReadyAddresses": addresses(not_ready)});
    Answer::Json(200, json!({"kind": "Endpoints", "apiVersion": "v1", "metadata": {"name": "kv"}, "subsets": [subset]}))
}

fn forbidden(what: &str) -> Answer {
    Answer::Json(403, status(403, "Forbidden", &format!("{what} is forbidden: User cannot list")))
}

fn pods(items: &[Value]) -> Answer {
    Answer::Json(200, json!({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": items}))
}

fn pod(name: &str, status: &Value) -> Value {
    json!({"metadata": {"name": name, "namespace": "kv", "uid": format!("uid-{name}")}, "status": status})
}

fn directory(api: &Arc<FakeApi>) -> PeerDirectory {
    PeerDirectory::new(api.client(), "kv", "kv")
}

fn names(peers: &[Peer]) -> Vec<&str> {
    peers.iter().map(|peer| &*peer.pod).collect()
}

fn owned(name: &str, kind: &str, owner: &str, hash: Option<&str>) -> Value {
    let mut pod = pod(name, &json!({"phase": "Running", "podIP": "10.0.0.1"}));
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": owner, "controller": true}]);
    pod["metadata"]["labels"] = hash.map_or(Value::Null, |hash| json!({"pod-template-hash": hash}));
    pod
}

#[tokio::test(start_paused = true)]
async fn replicas_of_one_owner_are_found_without_a_service() {
    let all = [
        owned("kv-a-1", "ReplicaSet", "kv-a", Some("a")),
        owned("kv-b-1", "ReplicaSet", "kv-b", Some("b")),
        owned("web-b-1", "ReplicaSet", "web-b", Some("b")),
        owned("kv-0", "StatefulSet", "kv", None),
        pod("bare", &Value::Null),
        pod("naked", &Value::Null),
    ];

    let api = FakeApi::new([], pods(&all));
    let of = async |own: &str| directory(&api).siblings(&PodUid::from(own)).await.unwrap();
    assert_eq!(names(&of("uid-kv-a-1").await), ["kv-a-1", "kv-b-1"], "a Deployment that is being updated");
    assert_eq!(of("uid-kv-a-1").await[0].addresses, ["10.0.0.1".parse::<IpAddr>().unwrap()]);
    assert_eq!(names(&of("uid-kv-0").await), ["kv-0"]);
    assert_eq!(names(&of("uid-bare").await), ["bare"], "without an owner it is alone");
    assert!(of("uid-gone").await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_pod_in_several_slices_is_one_peer() {
    let going = json!({"ready": false, "serving": true, "terminating": true});
    let api = FakeApi::new(
        [slices(&[
            slice("IPv4", &[endpoint("a", "10.0.0.1", &serving(false)), endpoint("b", "10.0.0.2", &going)]),
            // The second address family, and an endpoint that is moving between slices.
            slice("IPv6", &[endpoint("a", "fd00::1", &serving(false)), endpoint("b", "fd00::2", &json!({}))]),
            slice("IPv4", &[endpoint("a", "10.0.0.1", &serving(true))]),
        ])],
        Answer::Never,
    );
    let peers = directory(&api).list().await.unwrap();

    let peer = |name: &str, last: u8, terminating| Peer {
        uid: PodUid::from(format!("uid-{name}").as_str()),
        pod: name.into(),
        addresses: vec![format!("10.0.0.{last}").parse().unwrap(), format!("fd00::{last}").parse().unwrap()],
        terminating,
    };
    assert_eq!(peers, [peer("a", 1, false), peer("b", 2, true)]);

    let asked = &api.requests()[0];
    assert_eq!(asked.path, "/apis/discovery.k8s.io/v1/namespaces/kv/endpointslices");
    assert!(asked.query.contains("labelSelector=kubernetes.io%2Fservice-name%3Dkv"), "{asked:?}");
    assert!(!asked.query.contains("resourceVersion"), "an unset version is a consistent read: {asked:?}");
}

#[tokio::test(start_paused = true)]
async fn unready_pods_are_peers_and_other_endpoints_are_not() {
    let by_hand = json!({"addresses": ["10.0.0.9"], "conditions": {}});
    let node = json!({"addresses": ["10.0.0.8"], "targetRef": {"kind": "Node", "name": "n", "uid": "u"}});
    let api = FakeApi::new(
        [slices(&[slice("IPv4", &[endpoint("a", "10.0.0.1", &serving(false)), by_hand, node])])],
        Answer::Never,
    );
    let peers = directory(&api).list().await.unwrap();
    assert_eq!(names(&peers), ["a"]);
}

#[tokio::test(start_paused = true)]
async fn endpoints_are_read_while_slices_are_forbidden() {
    let refused = || forbidden("endpointslices");
    let script = [refused(), endpoints(&["a"], &["b"]), refused(), endpoints(&["a"], &["b"]), endpoints(&["a"], &[])];
    let api = FakeApi::new(script, slices(&[]));
    let directory = directory(&api);
    assert_eq!(names(&directory.list().await.unwrap()), ["a", "b"]);

    tokio::time::advance(FORBIDDEN_AFTER).await;
    assert_eq!(names(&directory.list().await.unwrap()), ["a", "b"]);
    assert_eq!(names(&directory.list().await.unwrap()), ["a"]);

    let paths: Vec<String> = api.requests().into_iter().map(|asked| asked.path).collect();
    assert_eq!(paths[3..], ["/api/v1/namespaces/kv/endpoints/kv", "/api/v1/namespaces/kv/endpoints/kv"]);

    // The permission may have been granted.
    tokio::time::advance(FORBIDDEN_FOR).await;
    directory.list().await.unwrap();
    assert!(api.requests()[5].path.ends_with("endpointslices"));
}

// An API server that has just started answers like this.
#[tokio::test(start_paused = true)]
async fn slices_are_read_again_after_a_short_403() {
    let refused = || forbidden("endpointslices");
    let found = slices(&[slice("IPv4", &[endpoint("c", "10.0.0.3", &serving(true))])]);
    let script = [refused(), endpoints(&["a"], &[]), refused(), endpoints(&["a"], &[]), found, refused()];
    let api = FakeApi::new(script, endpoints(&["a"], &[]));
    let directory = directory(&api);
    assert_eq!(names(&directory.list().await.unwrap()), ["a"]);
    assert_eq!(names(&directory.list().await.unwrap()), ["a"]);

    tokio::time::advance(FORBIDDEN_AFTER).await;
    assert_eq!(names(&directory.list().await.unwrap()), ["c"]);
    assert_eq!(names(&directory.list().await.unwrap()), ["a"]);
    assert!(directory.may_list_slices(), "this 403 is the first of another restart");
}

#[tokio::test(start_paused = true)]
async fn a_list_is_complete_or_an_error() {
    let more = json!({"metadata": {"resourceVersion": "7", "continue": "more"}, "items": []});
    let cut = json!({"metadata": {"annotations": {"endpoints.kubernetes.io/over-capacity": "truncated"}}});
    let down = Answer::Json(503, status(503, "ServiceUnavailable", "etcd is down"));
    let script = [Answer::Json(200, more), down, forbidden("endpointslices"), Answer::Json(200, cut)];
    let api = FakeApi::new(script, Answer::Never);
    let directory = directory(&api);

    let text = |error: PeersError| error.to_string();
    assert!(text(directory.list().await.unwrap_err()).contains("more than 50"));
    assert!(text(directory.list().await.unwrap_err()).contains("etcd is down"));
    assert!(text(directory.list().await.unwrap_err()).contains("truncated"));

    let asked = Instant::now();
    assert!(text(directory.list().await.unwrap_err()).contains("no answer within 10 s"));
    assert_eq!(asked.elapsed(), Duration::from_secs(10));
}

#[tokio::test(start_paused = true)]
async fn a_missing_service_has_no_peers() {
    let missing = Answer::Json(404, status(404, "NotFound", "endpoints \"kv\" not found"));
    let api = FakeApi::new([forbidden("endpointslices"), missing], Answer::Never);
    assert_eq!(directory(&api).list().await.unwrap(), []);
}

#[tokio::test(start_paused = true)]
async fn the_count_includes_addresses_without_a_pod() {
    let by_hand = json!({"metadata": {}, "subsets": [{"addresses": [{"ip": "10.0.0.1"}]}]});
    let missing = Answer::Json(404, status(404, "NotFound", "endpoints \"kv\" not found"));
    let script = [endpoints(&["a"], &["b"]), Answer::Json(200, by_hand), missing];
    let api = FakeApi::new(script, Answer::Never);
    let directory = directory(&api);
    assert_eq!(directory.count().await, Ok(2));
    assert_eq!(directory.count().await, Ok(1));
    assert!(directory.count().await.unwrap_err().to_string().contains("\"kv\" not found"));
    assert!(api.requests().iter().all(|asked| asked.path.ends_with("/endpoints/kv")));
}

/// Whether `changes` changes within `limit`.
async fn changes(changes: &mut watch::Receiver<u64>, limit: Duration) -> bool {
    timeout(limit, changes.changed()).await.is_ok()
}

const SHORTLY: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn each_change_of_the_slices_is_reported() {
    let first = slice("IPv4", &[endpoint("a", "10.0.0.1", &serving(true))]);
    let lines = vec![line("MODIFIED", &first), bookmark("9", true), line("DELETED", &first)];
    let list = || slices(std::slice::from_ref(&first));
    let script = [list(), Answer::Lines(lines, StreamEnd::CloseAfter(Duration::from_secs(290))), list()];
    let api = FakeApi::new(script, Answer::Lines(Vec::new(), StreamEnd::Hang));
    let directory = PeerDirectory::new(api.client(), "kv", "kv");
    let watcher = PeerWatcher::new(directory.clone());
    let mut changed = directory.changed();

    tokio::spawn(watcher.run(CancellationToken::new()));
    assert!(changes(&mut changed, SHORTLY).await);

    tokio::time::sleep(SHORTLY).await;
    changed.mark_unchanged();
    assert_eq!(*changed.borrow(), 3, "the first list and two changes");
    // After the watch ends there is a new list, which has the changes in between.
    assert!(!changes(&mut changed, Duration::from_secs(280)).await);
    assert!(changes(&mut changed, Duration::from_secs(20)).await);
    assert!(!changes(&mut changed, Duration::from_secs(200)).await);
    assert!(api.requests()[1].query.contains("watch=true") && api.requests()[1].query.contains("resourceVersion=7"));
}

#[tokio::test(start_paused = true)]
async fn urgent_endpoints_are_polled_faster() {
    let script = [forbidden("endpointslices"), endpoints(&["a"], &[]), forbidden("endpointslices")];
    let api = FakeApi::new(script, endpoints(&["a"], &[]));
    let directory = PeerDirectory::new(api.client(), "kv", "kv");
    let watcher = PeerWatcher::new(directory.clone());
    let mut changed = directory.changed();
    let polls = || api.requests().len() - 2;

    tokio::spawn(watcher.run(CancellationToken::new()));
    tokio::time::sleep(Duration::from_secs(59)).await;
    assert_eq!(polls(), 4, "each 15 s");

    directory.urgent(true);
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert!((13..=15).contains(&polls()), "each 2 s, the first at once: {}", polls());
    assert_eq!(*changed.borrow_and_update(), 1, "the first list is a change, the same again is none");

    directory.urgent(false);
    let before = polls();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert!(polls() - before <= 5);
}

#[tokio::test(start_paused = true)]
async fn a_failing_api_server_causes_no_busy_loop() {
    for answer in [Answer::Json(500, status(500, "InternalError", "etcd")), slices(&[]), Answer::Never] {
        let api = FakeApi::new([], answer);
        let watcher = PeerWatcher::new(PeerDirectory::new(api.client(), "kv", "kv"));
        tokio::spawn(watcher.run(CancellationToken::new()));
        tokio::time::sleep(Duration::from_secs(600)).await;
        assert!((20..500).contains(&api.requests().len()), "{} requests in ten minutes", api.requests().len());
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_is_absent_only_if_its_status_says_so() {
    let container = |state: Value| {
        json!({"phase": "Running", "containerStatuses": [{"name": "kv", "state": state,
        "image": "", "imageID": "", "ready": false, "restartCount": 0}]})
    };
    for (status, expected) in [
        (container(json!({"running": {}})), PodState::Running),
        (container(json!({"waiting": {"reason": "CrashLoopBackOff"}})), PodState::NotRunning),
        (container(json!({"terminated": {"exitCode": 2, "reason": "Error"}})), PodState::NotRunning),
        (container(json!({})), PodState::NotRunning),
        (json!({"phase": "Pending"}), PodState::NotRunning),
        (json!({"phase": "Failed", "reason": "Evicted"}), PodState::NotRunning),
        (json!({"phase": "Running"}), PodState::Unknown),
        (json!({}), PodState::Unknown),
        (Value::Null, PodState::Unknown),
    ] {
        let api = FakeApi::new([pods(&[pod("a", &status)])], Answer::Never);
        let state = directory(&api).pod_state("a", &"uid-a".into()).await.unwrap();
        assert_eq!(state, expected, "{status}");
        assert_eq!(api.requests()[0].query, "&fieldSelector=metadata.name%3Da");
    }
}

#[tokio::test(start_paused = true)]
async fn the_controllers_container_is_found_by_name() {
    let one = |name: &str, state: Value| json!({"name": name, "state": state, "image": "", "imageID": "", "ready": false, "restartCount": 0});
    let waits = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let mesh = one("istio-proxy", json!({"running": {}}));
    for (name, runs) in [("kubernetes-vault", false), ("controller", true)] {
        let status = json!({"phase": "Running", "containerStatuses": [mesh, one(name, waits.clone())]});
        let api = FakeApi::new([pods(&[pod("a", &status)])], Answer::Never);
        let state = directory(&api).pod_state("a", &"uid-a".into()).await.unwrap();
        assert_eq!(state == PodState::Running, runs, "{name}: {state:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_recreated_pod_is_another_peer() {
    let api = FakeApi::new([], pods(&[pod("a", &json!({"phase": "Running"}))]));
    let directory = directory(&api);
    assert_eq!(directory.pod_state("a", &"another".into()).await.unwrap(), PodState::Gone);
    assert_eq!(directory.pod_state("b", &"uid-a".into()).await.unwrap(), PodState::Gone);
}

#[tokio::test(start_paused = true)]
async fn without_permission_no_peer_is_absent() {
    let list = slices(&[slice(
        "IPv4",
        &[endpoint("a", "10.0.0.1", &serving(true)), endpoint("b", "10.0.0.2", &serving(true))],
    )]);

    let down = Answer::Json(500, status(500, "InternalError", "etcd"));
    let api = FakeApi::new([list, forbidden("pods"), forbidden("pods"), down], Answer::Never);
    let directory = directory(&api);
    let peers = directory.list().await.unwrap();
    let states = directory.pod_states(&peers).await.unwrap();
    assert_eq!(states.len(), 2);
    assert!(states.values().all(|state| *state == PodState::Unknown), "{states:?}");
    assert!(directory.pod_states(&peers).await.is_err());
}

fn own(uid: Option<&str>, name: Option<&str>) -> OwnPod {
    OwnPod { uid: uid.map(PodUid::from), name: name.map(Into::into), namespace: None }
}

#[tokio::test(start_paused = true)]
async fn the_own_pod_is_found_by_uid_name_or_address() {
    let list = || {
        slices(&[slice(
            "IPv4",
            &[endpoint("a", "10.0.0.1", &serving(true)), endpoint("b", "10.0.0.2", &serving(true))],
        )])
    };

    let api = FakeApi::new(
        [list(), list(), pods(&[pod("c", &Value::Null)]), list(), forbidden("pods"), list(), pods(&[]), list()],
        Answer::Never,
    );
    let directory = directory(&api);
    let nowhere = |_: IpAddr| false;
    let second = |ip: IpAddr| ip == "10.0.0.2".parse::<IpAddr>().unwrap();

    let uid = |uid: &str| Some(PodUid::from(uid));
    assert_eq!(directory.own_pod_with(&own(Some("known"), None), nowhere).await.unwrap(), uid("known"));
    assert_eq!(directory.own_pod_with(&own(None, Some("a")), nowhere).await.unwrap(), uid("uid-a"));
    assert_eq!(directory.own_pod_with(&own(None, Some("c")), nowhere).await.unwrap(), uid("uid-c"));
    // In the node's network the hostname is the node's.
    assert_eq!(directory.own_pod_with(&own(None, Some("node-1")), second).await.unwrap(), uid("uid-b"));
    assert_eq!(directory.own_pod_with(&own(None, Some("laptop")), nowhere).await.unwrap(), None);
    assert_eq!(directory.own_pod_with(&own(None, None), |_| true).await.unwrap(), None, "two addresses match");

    let elsewhere = OwnPod { namespace: Some("other".into()), ..own(None, Some("a")) };
    assert_eq!(directory.own_pod_with(&elsewhere, nowhere).await.unwrap(), None);
}

#[test]
fn only_a_local_address_can_be_bound() {
    let is_local = |ip: &str| super::own::is_local(ip.parse().unwrap());
    assert!(is_local("127.0.0.1"));
    assert!(!is_local("192.0.2.1"));
}

#[test]
fn a_missing_api_is_not_reported_as_a_missing_permission() {
    let reason = |code| {
        fallback_reason(&PeersError { what: "the list".into(), remedy: "", code: Some(code), cause: "no".into() })
    };
    assert!(reason(404).contains("came with Kubernetes 1.21") && !reason(404).contains("grant"));
    assert!(reason(403).contains("grant list and watch"));
}
