//! Runs the state against a model of pods and Vault, second by second.

mod refreshes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use references::summary::Version;
use serde_json::{Value, json};
use tokio::time::Instant;
use verdicts::{Answer, Answers, Content};

use super::PodState::{self, Current, Expired, Outdated, Unknown, Unproven};
use super::entry::LogRead;
use super::selector::Selector;
use super::state::State;
use super::vault_schedule::RefreshInterval;
use super::{Outcome, Snapshot};

const REFRESH: &str = "pod.boostport.com/vault-refresh";
const INTERVAL: RefreshInterval = RefreshInterval::Fixed(Duration::from_secs(5));
const REQUESTS_PER_SECOND: usize = 20;

struct World {
    state: State,
    start: Instant,
    second: i64,
    /// The object and the sidecar's log of each pod, by its name.
    pods: BTreeMap<String, (Value, String)>,
    /// All secrets have this version.
    version: i64,
    is_sealed: bool,
    outcome: Outcome,
    undoes_patches: bool,
    /// The second of each request, with its path or its pod.
    requests: Vec<(i64, String)>,
    reads: Vec<(i64, String)>,
    patches: Vec<(i64, String)>,
}

fn kv(path: &str, number: i64) -> Value {
    json!({"source": path, "kind": "versioned", "version": {"number": number, "createdMicros": number}})
}

fn summary(sources: &[Value]) -> String {
    format!("secrets={}", json!({"sources": sources}))
}

fn count(events: &[(i64, String)], since: i64, name: &str) -> usize {
    events.iter().filter(|(second, own)| *second >= since && own == name).count()
}

impl World {
    fn new(refreshes: bool) -> Self {
        Self {
            state: State::new([None].into_iter(), Answers::default(), refreshes.then_some(INTERVAL)),
            start: Instant::now(),
            second: 0,
            pods: BTreeMap::new(),
            version: 1,
            is_sealed: false,
            outcome: Outcome::Patched,
            undoes_patches: false,
            requests: Vec::new(),
            reads: Vec::new(),
            patches: Vec::new(),
        }
    }

    fn now(&self) -> Instant {
        self.start + Duration::from_secs(self.second.unsigned_abs())
    }

    /// Each pod has a namespace of its own name.
    fn add(&mut self, name: &str, has_sidecar: bool, sources: &[Value]) {
        let env = json!([{"name": "VAULT_AUTH_ROLE"}, {"name": "SECRET_RESOLVE", "value": "secret/a"}]);
        let mut containers = vec![json!({"name": "init", "env": env})];
        if has_sidecar {
            containers.push(json!({"name": "keep", "args": ["keep"], "env": env, "volumeMounts": [{"name": "a"}]}));
        }

        let item = json!({"path": "refresh", "fieldRef": {"fieldPath": format!("metadata.annotations['{REFRESH}']")}});
        let volume = json!({"name": "a", "projected": {"sources": [{"downwardAPI": {"items": [item]}}]}});
        let object = json!({
            "metadata": {"namespace": name, "name": name, "uid": name},
            "spec": {"nodeName": "node", "initContainers": containers, "volumes": [volume]},
            "status": {"initContainerStatuses": [
                {"name": "init", "state": {"terminated": {"message": summary(&sources[..1])}}},
                {"name": "keep", "state": {"running": {}}},
            ]},
        });

        self.pods.insert(name.to_owned(), (object, summary(sources)));
        self.list();
    }

    /// A pod of the StatefulSet `web`, with `vault-on-change: restart`. It has the version of this moment.
    fn add_replica(&mut self, name: &str, restarted_at: &str, is_ready: bool) {
        self.add(name, true, &[kv("kv/a", self.version)]);

        let object = &mut self.pods.get_mut(name).unwrap().0;
        object["metadata"] = json!({
            "namespace": "shop", "name": name, "uid": name, "creationTimestamp": format!("{:05}", self.second),
            "ownerReferences": [{"kind": "StatefulSet", "name": "web", "controller": true}],
            "annotations": {"pod.boostport.com/vault-on-change": "restart", "kubectl.kubernetes.io/restartedAt": restarted_at},
        });
        object["spec"]["containers"] = json!([{"name": "app"}]);
        object["status"]["containerStatuses"] = json!([{"name": "app", "ready": is_ready}]);
        self.list();
    }

    fn patched(&self) -> Vec<&str> {
        self.patches.iter().map(|(_, pod)| pod.as_str()).collect()
    }

    fn list(&mut self) {
        let objects = self.pods.values().map(|(object, _)| serde_json::from_value(object.clone()).unwrap());
        let pods = objects
            .map(|object| super::pods::parse(&object, &Selector::parse("!excluded").unwrap()).unwrap())
            .collect();

        self.state.replace_pods(None, pods, self.now());
    }

    fn restart_watcher(&mut self) {
        self.state = State::new([None].into_iter(), Answers::default(), Some(INTERVAL));
        self.list();
    }

    fn run(&mut self, seconds: i64) {
        for _ in 0..seconds {
            self.second += 1;
            let now = self.now();
            self.state.contact_with(None).succeed(now, self.second);

            self.ask_vault();
            self.state.judge(now, self.second);

            for (pod, _) in self.state.due_logs(now, &BTreeSet::new()).into_values().flatten() {
                self.state.set_log(&pod, LogRead::new(Ok(self.pods[&pod.name].1.clone()), now, self.second));
                self.reads.push((self.second, pod.name));
            }
            self.state.judge(now, self.second);

            self.patch();
        }
    }

    fn ask_vault(&mut self) {
        let now = self.now();
        if self.is_sealed {
            return self.state.lose_vault(now);
        }
        self.state.vault.succeed(now, self.second);

        let version = Version { number: self.version, created_micros: self.version };
        let last = self.requests.len() + REQUESTS_PER_SECOND;
        while self.requests.len() < last && !self.state.vault_schedule.turns(now).is_empty() {
            for source in self.state.vault_schedule.turns(now) {
                let retry_after = match source.path.as_str() {
                    "kv/busy" => Some(Duration::from_secs(30)),
                    "kv/quota" => Some(Duration::from_secs(1)),
                    _ => None,
                };
                self.state.set_answer(
                    &source,
                    Answer::only(Content::Present { version, keys: None }),
                    now,
                    retry_after,
                );
                self.requests.push((self.second, source.path));
            }
        }
    }

    fn patch(&mut self) {
        for (pod, value) in self.state.due_refreshes(self.now(), &BTreeSet::new()).into_values().flatten() {
            self.state.note_refresh(&pod, &value, self.outcome, self.now());
            self.patches.push((self.second, pod.name.clone()));

            if self.outcome == Outcome::Patched && !self.undoes_patches {
                let metadata = &mut self.pods.get_mut(&pod.name).unwrap().0["metadata"];
                metadata["annotations"][REFRESH] = json!(value);
                metadata["resourceVersion"] = json!(self.second.to_string());
                self.list();
            }
        }
    }

    fn set_log(&mut self, pod: &str, sources: &[Value]) {
        self.pods.get_mut(pod).unwrap().1 = summary(sources);
    }

    fn snapshot(&self) -> Snapshot {
        Snapshot::of(&self.state, self.now())
    }

    /// They are in the order of the pods' names.
    fn states(&self) -> Vec<PodState> {
        self.snapshot().workloads.iter().flat_map(|(_, workload)| workload.pods.keys().copied()).collect()
    }
}

#[test]
fn quiet_pods_cost_few_requests() {
    for (refreshes, of_sidecar) in [(true, 120), (false, 10)] {
        let mut world = World::new(refreshes);
        world.add("plain", false, &[kv("kv/plain", 1)]);
        world.add("sidecar", true, &[kv("kv/sidecar", 1)]);

        world.run(99);
        world.list();
        world.run(600);

        assert_eq!(world.states(), [Current, Current]);
        assert_eq!(count(&world.requests, 100, "kv/plain"), 10);
        assert_eq!(count(&world.requests, 100, "kv/sidecar"), of_sidecar);
        assert_eq!(Vec::from_iter(world.reads.iter().map(|(second, _)| *second)), [1, 301, 601]);
    }
}

#[test]
fn one_change_causes_one_patch() {
    let mut world = World::new(true);
    for name in ["ahead", "behind", "stuck"] {
        world.add(name, true, &[kv("kv/a", 1)]);
    }
    world.run(20);

    world.version = 2;
    world.set_log("ahead", &[kv("kv/a", 2)]);
    world.run(6);
    assert_eq!(world.patches.iter().map(|(_, pod)| pod).collect::<Vec<_>>(), ["ahead", "behind", "stuck"]);

    world.set_log("behind", &[kv("kv/a", 2)]);
    world.run(10);
    assert_eq!(world.states(), [Current, Current, Outdated]);

    world.restart_watcher();
    world.run(1_800);
    assert_eq!(world.patches.len(), 3);
    assert!(count(&world.reads, world.second - 900, "stuck") <= 3);

    world.version = 3;
    world.run(8);
    assert_eq!(world.patches.len(), 6);
}

#[test]
fn refused_or_undone_patch_backs_off() {
    for outcome in [Outcome::Refused, Outcome::Patched] {
        let mut world = World { version: 2, outcome, undoes_patches: true, ..World::new(true) };
        world.add("web", true, &[kv("kv/a", 1)]);
        world.run(2_000);

        let pauses: Vec<i64> = world.patches.windows(2).map(|pair| pair[1].0 - pair[0].0).collect();
        assert_eq!(pauses, [10, 20, 40, 80, 160, 320, 600, 600], "{outcome:?}");
    }
}

#[test]
fn blind_watcher_keeps_faults_and_shows_nothing_current() {
    let mut world = World { version: 2, ..World::new(true) };
    world.add("new", false, &[kv("kv/a", 2)]);
    world.add("old", false, &[kv("kv/a", 1)]);
    assert!(!world.snapshot().is_ready);
    world.run(5);

    world.is_sealed = true;
    world.run(900);
    assert_eq!(world.states(), [Unknown, Outdated]);
    assert!(!world.snapshot().is_ready && world.snapshot().vault_accepted_seconds == 5);

    world.is_sealed = false;
    world.run(1);
    assert!(world.states() == [Current, Outdated] && world.snapshot().is_ready);

    // No loop reports anything.
    world.second += 91;
    assert_eq!(world.states(), [Unknown, Outdated]);
}

#[test]
fn new_pod_is_not_blamed_for_an_old_answer() {
    let mut world = World::new(false);
    world.add("first", false, &[kv("kv/a", 1)]);
    world.run(10);

    world.version = 2;
    world.add("second", false, &[kv("kv/a", 2)]);
    world.run(3);

    assert_eq!(world.states(), [Outdated, Current]);
}

#[test]
fn lease_expires_only_if_nothing_renews_it() {
    let lease = |expiry: i64| json!({"source": "db/creds/a", "kind": "lease", "expiresSeconds": expiry});
    let mut world = World::new(false);
    world.add("plain", false, &[lease(30)]);
    world.add("sidecar", true, &[lease(30)]);

    world.run(29);
    let expiries = Vec::from_iter(world.snapshot().workloads.iter().map(|(_, workload)| workload.expiry_seconds));
    assert_eq!((world.states(), expiries), (vec![Unproven, Unproven], vec![Some(30), None]));

    // A change of the pod has it judged again, before its log is read again.
    world.run(1);
    world.pods.get_mut("sidecar").unwrap().0["metadata"]["resourceVersion"] = json!("2");
    world.list();
    world.state.judge(world.now(), world.second);
    assert_eq!(world.states(), [Expired, Unproven]);

    world.run(300);
    assert_eq!(world.states(), [Expired, Expired]);
}

#[test]
fn forged_summary_delays_only_its_namespace() {
    let mut world = World::new(true);
    world.add("forged", true, &Vec::from_iter((0..2_000).map(|number| kv(&format!("kv/{number}"), 1))));
    world.add("honest", true, &[kv("kv/honest", 1)]);
    world.run(69);

    assert_eq!(count(&world.requests, 10, "kv/honest"), 12);
    assert!(world.snapshot().vault_delay > Duration::from_secs(15));
}

#[test]
fn retry_after_delays_only_its_path() {
    let mut world = World::new(true);
    world.add("busy", true, &[kv("kv/busy", 1)]);
    world.add("other", true, &[kv("kv/other", 1)]);
    world.run(69);

    assert_eq!([count(&world.requests, 10, "kv/busy"), count(&world.requests, 10, "kv/other")], [2, 12]);
}

#[test]
fn refused_path_does_not_wait_for_the_next_burst() {
    let mut world = World::new(false);
    world.add("busy", false, &[kv("kv/busy", 1)]);
    world.run(35);

    assert_eq!(count(&world.requests, 0, "kv/busy"), 2);
}

#[test]
fn refused_path_leaves_its_burst_and_then_backs_off() {
    let mut world = World::new(true);
    world.add("quota", true, &[kv("kv/quota", 1)]);
    world.run(150);

    let seconds: Vec<i64> = world.requests.iter().map(|(second, _)| *second).collect();
    let pauses: Vec<i64> = seconds.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert_eq!(pauses, [1, 4, 16, 60, 60]);
}

#[test]
fn summaries_of_a_namespace_have_a_limit() {
    let mut world = World::new(false);
    let padded = |bytes: usize| [json!({"source": "kv/a", "kind": "lease", "keys": ["a".repeat(bytes)]})];
    world.add("large", true, &[kv("kv/a", 1)]);
    world.set_log("large", &padded(300_000));

    for number in 0..70 {
        let mut object = world.pods["large"].0.clone();
        object["metadata"] = json!({"namespace": "many", "name": number.to_string()});
        world.pods.insert(number.to_string(), (object, summary(&padded(250_000))));
    }
    world.list();
    world.run(1);

    assert_eq!(world.states().iter().filter(|state| **state == Unknown).count(), 1 + 3);
}

#[test]
fn excluded_pod_costs_no_more_than_without_refreshes() {
    let mut world = World::new(true);
    world.add("web", true, &[kv("kv/a", 1)]);
    world.run(10);

    world.pods.get_mut("web").unwrap().0["metadata"]["labels"] = json!({"excluded": ""});
    world.pods.get_mut("web").unwrap().0["metadata"]["resourceVersion"] = json!("2");
    world.list();
    world.run(689);

    assert_eq!(count(&world.requests, 100, "kv/a"), 10);
}

#[test]
fn refresh_interval_is_a_setting() {
    let state =
        State::new([None].into_iter(), Answers::default(), Some(RefreshInterval::Fixed(Duration::from_secs(20))));
    let mut world = World { state, ..World::new(true) };
    world.add("web", true, &[kv("kv/a", 1)]);
    world.run(699);

    assert_eq!(count(&world.requests, 100, "kv/a"), 30);
}

#[test]
fn first_retry_of_a_log_comes_within_seconds() {
    let mut world = World::new(false);
    world.add("web", true, &[kv("kv/a", 1)]);
    world.run(3_000);

    world.pods.get_mut("web").unwrap().1.clear();
    world.run(1);
    assert_eq!(world.states(), [Unknown]);

    world.set_log("web", &[kv("kv/a", 1)]);
    world.run(2);
    assert_eq!(world.states(), [Current]);
}

#[test]
fn deleted_namespace_leaves_no_fault_and_a_ready_watcher() {
    let mut world = World { version: 2, ..World::new(false) };
    for name in ["deleted", "forbidden"] {
        world.add(name, false, &[kv("kv/a", 1)]);
    }
    let metadata = &mut world.pods.get_mut("deleted").unwrap().0["metadata"];
    metadata["deletionTimestamp"] = json!("2027-01-01T00:00:00Z");
    metadata["resourceVersion"] = json!("2");
    world.list();
    world.run(5);

    // Its first list has not ended yet.
    world.state.contact_with(Some("deleted"));
    assert!(!world.snapshot().is_ready);

    for name in ["deleted", "forbidden"] {
        world.state.lose_scope(Some(name));
    }
    assert!(world.states() == [Outdated] && world.snapshot().is_ready);
    assert!(!world.snapshot().visible_namespaces["deleted"]);
}
