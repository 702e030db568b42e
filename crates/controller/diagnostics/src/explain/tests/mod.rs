//! The facts that the tests start from.

mod cluster_and_vault;
mod delivery;
mod kinds;
mod label;
mod pod;
mod printed_facts;
mod running_pods;
mod secrets;

use std::time::Duration;

use domain::ids::{BootId, PodRef, PodUid, RoleName, Term, Timestamp};
use domain::ledger::{Attempt, Proposer};
use domain::pod::{RoleRequest, Termination};
use domain::test_support::{init, mk_pod};

use super::*;

fn name() -> PodName {
    "team-a/web".parse().unwrap()
}

fn running() -> ContainerState {
    ContainerState::Running { id: Some("containerd://a".into()), since: Some(Timestamp(1_000)) }
}

fn ended(code: i32) -> Termination {
    Termination { id: Some("containerd://a".into()), exit_code: code, at: Some(Timestamp(5_000)), message: None }
}

/// `state` and `last` are the status of its init container.
fn pod(state: ContainerState, last: Option<Termination>) -> Pod {
    mk_pod("team-a", "web", "uid-1", init(state, last))
}

fn entry(state: AttemptState, closed: bool) -> (InstanceKey, Entry) {
    let key = InstanceKey {
        pod: PodUid::from("uid-1"),
        container: "install".into(),
        container_id: "containerd://a".into(),
        generation: 0,
    };

    let attempt = Attempt {
        id: AttemptId::from("0a"),
        by: Proposer { term: Term(7), boot: BootId(1) },
        state,
        accessors: None,
        pushed_until: None,
    };

    let entry = Entry {
        pod: PodRef { namespace: "team-a".into(), name: "web".into(), uid: PodUid::from("uid-1") },
        role: RoleName::parse("web").unwrap(),
        attempts: vec![attempt],
        closed: closed.then_some(Timestamp(6_000)),
    };
    (key, entry)
}

const ACCEPTED: AttemptState = AttemptState::Over(Verdict::Accepted);

fn work() -> Work {
    Work {
        stage: Some(Stage::Waiting),
        in_progress: false,
        next: Some(Duration::from_secs(2)),
        seen_for: Some(Duration::from_secs(9)),
        dial_failures: 0,
        attempt_failures: 0,
        crashes: 0,
        gate: None,
        address: None,
        limit: None,
        wrong_pod: false,
    }
}

/// What one replica knows about the pod.
struct Case {
    name: PodName,
    pod: Option<Pod>,
    watched: bool,
    ledger: Vec<(InstanceKey, Entry)>,
    replica: Replica,
    vault: Option<Problem>,
    watch: Option<String>,
    work: Option<Work>,
    last_event: Option<Announcement>,
    spec: Spec,
}

/// A pod that waits for its push, as a healthy leader sees it.
fn case() -> Case {
    Case {
        name: name(),
        pod: Some(pod(running(), None)),
        watched: true,
        ledger: Vec::new(),
        replica: Replica::Leads,
        vault: None,
        watch: None,
        work: Some(work()),
        last_event: None,
        spec: Spec::default(),
    }
}

impl Case {
    fn facts(&self) -> Facts<'_> {
        Facts {
            approle_mount: "staging",
            rules: &Rules::Open,
            name: &self.name,
            watched: self.watched,
            found: self.pod.as_ref().map_or(Found::Missing, Found::Pod),
            ledger: &self.ledger,
            replica: self.replica.clone(),
            vault: self.vault.clone(),
            watch: self.watch.clone(),
            work: self.work.clone(),
            last_event: self.last_event.clone(),
            spec: self.spec.clone(),
            ca_failure: None,
            accepts_calls: false,
        }
    }

    fn concludes(&self) -> Conclusion {
        conclude(&self.facts())
    }
}

/// The conclusion for a changed [`case`].
fn with(change: impl FnOnce(&mut Case)) -> Conclusion {
    let mut case = case();
    change(&mut case);
    case.concludes()
}

/// The conclusion for a changed pod.
fn of(change: impl FnOnce(&mut Pod)) -> Conclusion {
    with(|case| change(case.pod.as_mut().unwrap()))
}

/// Checks that the text is one sentence with the pod's name and `words`.
fn says(conclusion: &Conclusion, words: &[&str]) {
    let sentence = conclusion.sentence(&name());
    assert!(sentence.contains("team-a/web") && sentence.ends_with('.') && !sentence.contains('\n'), "{sentence}");
    assert_eq!(sentence.matches(". ").count(), 0, "more than one sentence: {sentence}");
    for word in words {
        assert!(sentence.contains(word), "{word:?} is not in: {sentence}");
    }
}
