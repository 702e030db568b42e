use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::pod::ContainerState;
use crate::test_support::{init, mk_pod};

const QUOTA: (u16, &str) = (403, "exceeded quota: objects");
const POLICY: (u16, &str) = (422, "the label costcentre is missing");
const CONFLICT: (u16, &str) = (409, "Apply failed with 1 conflict");
const NO_PERMISSION: (u16, &str) = (403, "User \"u\" cannot patch resource \"configmaps\" in API group \"\"");

/// An API server that answers at once, and the reconciler.
#[derive(Default)]
struct Cluster {
    reconciler: Reconciler,
    now: Duration,
    /// Resource versions by namespace.
    maps: BTreeMap<Arc<str>, String>,
    pods: BTreeSet<Arc<str>>,
    refusal: Option<(u16, &'static str)>,
    writes: usize,
    searches: usize,
}

fn pod(namespace: &str, state: ContainerState) -> Arc<Pod> {
    Arc::new(Pod { ips: Vec::new(), ..mk_pod(namespace, "web", namespace, init(state, None)) })
}

impl Cluster {
    fn listed() -> Self {
        let mut cluster = Self::default();
        cluster.list();
        cluster
    }

    fn list(&mut self) {
        self.reconciler.listed(self.maps.clone(), self.now);
    }

    fn create_pod(&mut self, namespace: &str) {
        self.pods.insert(namespace.into());
        self.reconciler.pod_changed(&pod(namespace, ContainerState::Waiting), self.now);
    }

    fn run_pod(&mut self, namespace: &str) {
        self.reconciler.pod_removed(&pod(namespace, ContainerState::Waiting).reference);
    }

    fn delete_pod(&mut self, namespace: &str) {
        self.pods.remove(namespace);
        self.run_pod(namespace);
    }

    fn delete_map(&mut self, namespace: &str) {
        self.maps.remove(namespace);
        self.reconciler.observed(&namespace.into(), None, self.now);
    }

    fn new_leader(&mut self) {
        self.reconciler = Reconciler::default();
        self.list();
        self.pods.iter().for_each(|namespace| self.reconciler.running_pod_found(namespace));
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            while let requests @ [_, ..] = &self.reconciler.requests(self.now)[..] {
                requests.iter().for_each(|(namespace, request)| self.answer(namespace, *request));
            }
            self.now += Duration::from_secs(1);
        }
    }

    fn answer(&mut self, namespace: &Arc<str>, request: Request) {
        if request == Request::Search {
            self.searches += 1;
            return self.reconciler.searched(namespace, self.pods.contains(namespace));
        }

        self.writes += 1;
        if let Some((code, message)) = self.refusal {
            let failure = WriteFailure::new(namespace, "kv-ca", Some(code), message);
            return self.reconciler.failed(namespace, Some(failure), self.now, 0.5);
        }

        self.maps.insert(namespace.clone(), self.writes.to_string());
        self.reconciler.written(namespace, self.writes.to_string(), self.now);
    }

    fn notes(&mut self) -> Vec<String> {
        self.reconciler.take_announcements().iter().map(|(_, what)| what.note()).collect()
    }
}

#[test]
fn a_current_configmap_costs_no_request() {
    let mut cluster = Cluster::listed();
    for _ in 0..10 {
        cluster.create_pod("a");
        cluster.pass(60);
        cluster.delete_pod("a");
        cluster.list();
    }

    assert_eq!((cluster.writes, cluster.searches), (1, 0));
}

#[test]
fn a_deleted_configmap_is_restored_while_a_pod_runs() {
    let mut cluster = Cluster::listed();
    cluster.create_pod("runs");
    cluster.create_pod("gone");
    cluster.pass(10);

    cluster.run_pod("runs");
    cluster.delete_pod("gone");
    cluster.delete_map("runs");
    cluster.delete_map("gone");
    cluster.pass(1);
    assert!(cluster.maps.keys().eq(&cluster.pods));
    assert!(cluster.reconciler.namespaces.keys().eq(&cluster.pods), "a namespace without pods is forgotten");
}

#[test]
fn all_namespaces_are_retried_until_they_are_written() {
    let mut cluster = Cluster { refusal: Some(NO_PERMISSION), ..Cluster::default() };
    (0..100).for_each(|n| cluster.create_pod(&n.to_string()));
    cluster.pass(600);
    cluster.refusal = None;
    cluster.pass(60);
    assert_eq!(cluster.maps.len(), 100);
}

#[test]
fn every_error_backs_off_and_stops_with_the_last_pod() {
    for refusal in [QUOTA, POLICY, CONFLICT, NO_PERMISSION, (404, "not found"), (500, "failed calling webhook")] {
        for mut cluster in [Cluster::listed(), Cluster::default()] {
            cluster.refusal = Some(refusal);
            cluster.create_pod("a");
            cluster.pass(600);

            let writes = cluster.writes;
            assert!((10..20).contains(&writes), "{writes} writes after {refusal:?}");

            cluster.delete_pod("a");
            cluster.pass(600);
            assert!(cluster.writes == writes && cluster.searches <= 1, "{refusal:?}");
            assert!(cluster.reconciler.namespaces.is_empty());
        }
    }
}

#[test]
fn a_conflict_without_pods_is_not_retried() {
    let mut cluster = Cluster { refusal: Some(CONFLICT), ..Cluster::default() };
    cluster.maps.insert("a".into(), "theirs".into());

    for _ in 0..100 {
        cluster.list();
        cluster.pass(5);
    }

    assert_eq!((cluster.writes, cluster.searches), (1, 1));

    cluster.create_pod("a");
    assert!(cluster.notes()[0].contains("another owner"));
}

#[test]
fn waiting_pods_get_the_message_in_an_event() {
    let mut cluster = Cluster { refusal: Some(POLICY), ..Cluster::listed() };
    cluster.create_pod("a");
    cluster.create_pod("b");
    cluster.reconciler.pod_changed(&pod("b", ContainerState::Running { id: None, since: None }), cluster.now);
    cluster.pass(200);

    let notes = cluster.notes();
    assert!(notes.len() == 1 && notes[0].contains("a/kv-ca") && notes[0].contains(POLICY.1), "{notes:?}");

    cluster.pass(200);
    assert_eq!(cluster.notes().len(), 1, "the Event is repeated before it expires");
}

#[test]
fn a_missing_permission_concerns_only_stuck_pods() {
    let mut cluster = Cluster { refusal: Some(NO_PERMISSION), ..Cluster::default() };
    cluster.create_pod("stuck");

    let pulls = Pod { ips: vec![[10, 0, 0, 1].into()], ..Pod::clone(&pod("pulls", ContainerState::Waiting)) };
    cluster.reconciler.pod_changed(&Arc::new(pulls), cluster.now);
    cluster.pass(MOUNT_PATIENCE.as_secs());
    assert!(cluster.notes().is_empty());

    cluster.pass(60);
    assert!(matches!(&cluster.notes()[..], [note] if note.contains("stuck/") && note.contains("permission")));
}

#[test]
fn without_lists_each_new_pod_causes_a_write() {
    let mut cluster = Cluster::default();
    for _ in 0..3 {
        cluster.create_pod("a");
        cluster.pass(10);
        cluster.run_pod("a");
    }

    cluster.pass(600);
    assert_eq!((cluster.writes, cluster.searches), (3, 0));
}

#[test]
fn a_change_during_a_write_causes_another() {
    let changes: [fn(&mut Cluster); 2] = [
        |cluster| cluster.reconciler.cas_changed(),
        |cluster| {
            cluster.reconciler.observed(&"a".into(), Some("1".into()), cluster.now);
            cluster.delete_map("a");
        },
    ];

    for change in changes {
        let mut cluster = Cluster::listed();
        cluster.create_pod("a");
        assert_eq!(cluster.reconciler.requests(cluster.now).len(), 1);

        change(&mut cluster);
        cluster.reconciler.written(&"a".into(), "1".into(), cluster.now);
        cluster.pass(60);
        assert_eq!(cluster.writes, 1);
    }
}

#[test]
fn a_waiting_pod_goes_before_updates() {
    let mut cluster = Cluster::default();
    cluster.maps.extend((0..100).map(|n| (n.to_string().into(), "old".into())));
    cluster.list();
    cluster.create_pod("z");

    let requests = cluster.reconciler.requests(cluster.now);
    assert_eq!((requests.len(), &*requests[0].0), (MAX_REQUESTS, "z"));
    assert!(cluster.reconciler.requests(cluster.now).is_empty());
}

#[test]
fn a_pod_that_a_new_list_lacks_is_gone() {
    let mut cluster = Cluster::listed();
    cluster.create_pod("a");
    cluster.pods.clear();
    cluster.reconciler.pod_list_started();
    cluster.create_pod("b");
    cluster.reconciler.pod_list_completed();
    cluster.pass(1);
    assert!(cluster.maps.keys().eq(&cluster.pods));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn every_history_converges(steps in prop::collection::vec((0..9, 0..3usize, 0..20u64), 0..40)) {
        let mut cluster = Cluster::listed();
        let mut changed = BTreeMap::new();
        for (step, namespace, seconds) in steps {
            let namespace = ["a", "b", "c"][namespace];
            match step {
                0 | 1 => cluster.create_pod(namespace),
                2 => cluster.run_pod(namespace),
                3 => cluster.delete_pod(namespace),
                4 => cluster.delete_map(namespace),
                5 => cluster.refusal = [None, Some(QUOTA), Some(CONFLICT)][seconds as usize % 3],
                6 => cluster.list(),
                7 => cluster.new_leader(),
                _ => {
                    cluster.reconciler.cas_changed();
                    changed = cluster.maps.clone();
                }
            }
            cluster.pass(seconds);
        }
        cluster.refusal = None;
        cluster.pass(RETRY.max.as_secs() + 1);
        for namespace in &cluster.pods {
            let version = cluster.maps.get(namespace);
            prop_assert!(version.is_some() && version != changed.get(namespace), "{namespace} has {version:?}");
        }
        let requests = (cluster.writes, cluster.searches);
        cluster.list();
        cluster.pass(120);
        prop_assert_eq!(requests, (cluster.writes, cluster.searches));
    }
}
