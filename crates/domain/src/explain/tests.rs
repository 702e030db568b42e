mod printed_facts;
mod running_pods;

use super::*;
use crate::ids::{BootId, PodRef, PodUid, RoleName, Term, Timestamp};
use crate::ledger::{Attempt, Proposer};
use crate::pod::{RoleRequest, Termination};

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
    Pod {
        reference: PodRef { namespace: "team-a".into(), name: "web".into(), uid: PodUid::from("uid-1") },
        node: "node-1".into(),
        service_account: "default".into(),
        host_network: false,
        deleting: false,
        grace_ends: None,
        phase: Phase::Pending,
        ips: vec!["10.0.0.7".parse().unwrap()],
        role_request: Some(RoleRequest {
            role: Some("web".into()),
            container: Some("install".into()),
            misspelt: None,
            target: Target::Init {
                sidecar: false,
                never_restarts: false,
                restarts: 0,
                status: ContainerStatus { state, last },
            },
        }),
    }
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
    announced: Option<Announcement>,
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
        announced: None,
    }
}

impl Case {
    fn facts(&self) -> Facts<'_> {
        Facts {
            rules: &Rules::Open,
            name: &self.name,
            watched: self.watched,
            found: self.pod.as_ref().map_or(Found::Missing, Found::Pod),
            ledger: &self.ledger,
            replica: self.replica.clone(),
            vault: self.vault.clone(),
            watch: self.watch.clone(),
            work: self.work.clone(),
            announced: self.announced.clone(),
            spec: Spec::default(),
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

#[test]
fn constants_in_place_of_the_pods_own_name_are_named() {
    says(&Conclusion::WrongPod, &["POD_NAME", "POD_NAMESPACE", "POD_UID"]);
    let advice = Conclusion::WrongPod.advice(&name()).join(" ");
    assert!(advice.contains("fieldRef"), "{advice}");
}

#[test]
fn a_missing_pod_is_explained() {
    let conclusion = with(|case| (case.pod, case.work) = (None, None));
    assert_eq!(conclusion, Conclusion::NotFound);
    says(&conclusion, &["There is no pod"]);
    let deleted = with(|case| {
        (case.pod, case.work) = (None, None);
        case.ledger = vec![entry(ACCEPTED, true)];
    });
    says(&deleted, &["was deleted", "attempt 0a was accepted"]);
    let lost = with(|case| {
        case.pod = None;
        case.ledger = vec![entry(AttemptState::Over(Verdict::Lost), true)];
    });
    says(&lost, &["was deleted", "without an answer"]);
    says(&of(|pod| pod.deleting = true), &["being deleted"]);
}

#[test]
fn an_unreadable_pod_is_explained() {
    let unreadable = |watched| {
        let case = Case { watched, ..case() };
        let found = Found::Unreadable("the API server answered 403: no".to_owned());
        conclude(&Facts { found, ..case.facts() })
    };
    says(&unreadable(true), &["is unknown", "403"]);
    assert_eq!(unreadable(false), Conclusion::NotWatched, "the controller may not read pods in other namespaces");
    assert_eq!(unreadable(true).delivery_status(), DeliveryStatus::Unknown);
}

#[test]
fn missing_or_wrong_annotations_are_explained() {
    says(&of(|pod| pod.role_request = None), &["has no annotations of kubernetes-vault"]);
    let role_request = |change: fn(&mut RoleRequest)| of(|pod| change(pod.role_request.as_mut().unwrap()));
    says(&role_request(|role_request| role_request.container = None), &["vault-init-container is missing"]);
    says(&role_request(|role_request| role_request.role = None), &["vault-approle is missing"]);
    says(&role_request(|role_request| role_request.role = Some("../x".into())), &["not a valid AppRole name"]);
    says(&role_request(|role_request| role_request.target = Target::Missing), &["no init container of that name"]);
    says(&role_request(|role_request| role_request.target = Target::Ordinary), &["an ordinary container"]);
    let never = role_request(|role_request| {
        let status = ContainerStatus { state: ContainerState::Terminated(ended(1)), last: None };
        role_request.target = Target::Init { sidecar: false, never_restarts: true, restarts: 0, status };
    });
    says(&never, &["its restartPolicy is Never"]);
}

#[test]
fn an_unwatched_namespace_is_explained() {
    let conclusion = with(|case| case.watched = false);
    says(&conclusion, &["kubernetes.watchNamespace", "team-a"]);
    assert!(conclusion.advice(&name())[0].contains("kubernetes.watchNamespace"));
}

#[test]
fn a_pod_after_its_init_container_is_explained() {
    let served = |phase, ledger: Vec<(InstanceKey, Entry)>| {
        with(|case| {
            case.pod = Some(Pod { phase, ..pod(ContainerState::Waiting, None) });
            (case.ledger, case.work) = (ledger, None);
        })
    };
    for phase in [Phase::Running, Phase::Succeeded] {
        let known = served(phase, vec![entry(ACCEPTED, true)]);
        assert_eq!(
            (known.clone(), known.delivery_status()),
            (Conclusion::Delivered(Some("0a".into())), DeliveryStatus::Served)
        );
        says(&known, &["has its token", "attempt 0a"]);
        says(&served(phase, vec![]), &["has succeeded", "10 minutes"]);
    }
    says(&served(Phase::Failed, vec![]), &["failed"]);
    says(&served(Phase::Unknown, vec![]), &["node does not report"]);
    let done = with(|case| {
        case.pod = Some(pod(ContainerState::Terminated(ended(0)), None));
        case.ledger = vec![entry(ACCEPTED, true)];
    });
    assert_eq!(done, Conclusion::Delivered(Some("0a".into())), "the pod is not Running yet");
}

#[test]
fn a_stopped_init_container_is_explained() {
    let state = |state, last| with(|case| case.pod = Some(pod(state, last)));
    assert_eq!(state(ContainerState::Waiting, None), Conclusion::InitWaiting);
    says(&state(ContainerState::Waiting, None), &["has not been started"]);
    for (code, words) in [
        (2, "environment variables"),
        (3, "within its TIMEOUT"),
        (4, "CREDENTIALS_PATH"),
        (5, "port 50000"),
        (6, "VAULT_ROLE_ID"),
        (137, "killed"),
    ] {
        let conclusion = state(ContainerState::Terminated(ended(code)), None);
        says(&conclusion, &[&format!("exit code {code}"), words]);
        assert_eq!(state(ContainerState::Waiting, Some(ended(code))), conclusion, "the same before its next start");
        assert!(!conclusion.advice(&name()).is_empty());
    }
    says(&state(ContainerState::Terminated(ended(99)), None), &["exit code 99"]);
    says(&of(|pod| pod.ips.clear()), &["no address"]);
    let nameless = ContainerState::Running { id: None, since: None };
    says(&state(nameless, None), &["no id"]);
}

#[test]
fn a_cluster_without_a_leader_is_explained() {
    let replica = |replica: Replica| with(|case| (case.replica, case.work) = (replica, None));
    let forming = replica(Replica::Forming(vec!["peer a does not answer; waiting".to_owned(), "b".to_owned()]));
    says(&forming, &["no cluster yet", "peer a does not answer; waiting."]);
    assert_eq!(forming.advice(&name()).len(), 2, "the other reason, and a reference to the docs");
    says(&replica(Replica::Leaderless), &["no replica leads"]);
    says(&replica(Replica::WithoutQuorum), &["lost its quorum"]);
    // Without a leader, no replica asks Vault, so a sealed Vault is not the cause.
    let both = with(|case| (case.replica, case.vault) = (Replica::Leaderless, Some("Vault is sealed".into())));
    assert_eq!(both, Conclusion::NoLeader);
}

#[test]
fn an_error_of_vault_is_explained() {
    for (cause, word) in [
        ("Vault is sealed", "sealed"),
        ("Vault is a standby that does not forward requests", "standby"),
        ("the controller is not logged in to Vault: our token is not valid any more", "not logged in"),
    ] {
        for replica in [Replica::Leads, Replica::Follows("pod kv-1".to_owned())] {
            let conclusion = with(|case| (case.vault, case.replica) = (Some(cause.into()), replica));
            says(&conclusion, &["Vault issues nothing now", word]);
        }
    }
    let gate = |why: Announcement| with(|case| case.work.as_mut().unwrap().gate = Some((why, Duration::from_secs(3))));
    let words = gate(Announcement::VaultUnavailable("Vault answers 500: a; b".into()));
    says(&words, &["Vault answers 500: a; b."]);
    assert_eq!(words.advice(&name()).len(), 1, "Vault's message contains no advice");
    let sealed = gate(Announcement::VaultUnavailable(Problem::new("Vault is sealed", "unseal it")));
    says(&sealed, &["Vault is sealed."]);
    assert_eq!(sealed.advice(&name())[0], "Unseal it.", "the remedy comes first");
    for (cause, word) in [
        ("the AppRole does not exist; create it", "does not exist"),
        ("Vault denies permission (403); the policy needs more", "denies permission"),
        ("Vault refuses the request with 400: bad", "400"),
    ] {
        let conclusion = gate(Announcement::RoleRefused(RoleName::parse("web").unwrap(), cause.into()));
        says(&conclusion, &["Vault issues nothing for its AppRole", word]);
        assert!(conclusion.advice(&name()).last().unwrap().contains("kubernetes-vault check"));
    }
}

#[test]
fn a_limit_is_explained() {
    for (limit, word) in [(Limit::Namespace, "limits.perNamespacePerSecond"), (Limit::InFlight, "limits.inFlight")] {
        let conclusion = with(|case| case.work.as_mut().unwrap().limit = Some(limit));
        says(&conclusion, &["waits for its turn", word]);
        assert!(conclusion.advice(&name())[0].contains("section limits"));
    }
}

#[test]
fn a_failed_delivery_is_explained() {
    let announced = |what: Announcement| with(|case| case.announced = Some(what));
    says(&announced(Announcement::TokenUsedByAnother("0a".into())), &["did not know the wrapping token of attempt 0a"]);
    says(&announced(Announcement::LedgerFull), &["ledger is full"]);
    let retrying = announced(Announcement::Retrying("it answered 503: Vault is down; it says so.".into()));
    says(&retrying, &["the last push failed", "it answered 503: Vault is down; it says so."]);
    let advised =
        announced(Announcement::Retrying(Problem::new("it answered 503: cannot resolve vault", "correct the name")));
    assert_eq!(advised.advice(&name())[0], "Correct the name.");
    says(&with(|case| case.work.as_mut().unwrap().attempt_failures = 2), &["the last push failed"]);
    let silent = |change: fn(&mut Case)| {
        with(|case| {
            case.announced = Some(Announcement::Unreachable("connection refused".to_owned()));
            case.work.as_mut().unwrap().dial_failures = 12;
            change(case);
        })
    };
    says(&silent(|_| ()), &["does not answer on port 50000", "connection refused"]);
    says(&silent(|case| case.announced = None), &["does not answer on port 50000."]);
    let clash = silent(|case| case.pod.as_mut().unwrap().host_network = true);
    says(&clash, &["port 50000 of its node"]);
    let stale = with(|case| case.announced = Some(Announcement::Unreachable("connection refused".to_owned())));
    assert_eq!(stale, Conclusion::Queued, "it has answered since");
    let shared = with(|case| case.work.as_mut().unwrap().address = Some(AddressTaken::Shared("10.0.0.7".to_owned())));
    says(&shared, &["has the same address, 10.0.0.7"]);
    let busy = with(|case| {
        case.pod.as_mut().unwrap().host_network = true;
        case.work.as_mut().unwrap().address = Some(AddressTaken::Busy);
    });
    assert_eq!(busy, Conclusion::HostNetworkClash);
}

#[test]
fn a_refused_push_is_explained() {
    let refused = with(|case| {
        case.ledger = vec![entry(AttemptState::Over(Verdict::Refused), true)];
        case.work.as_mut().unwrap().stage = Some(Stage::Closed);
        case.announced = Some(Announcement::PushRefused("it answered 412: Vault does not know VAULT_ROLE_ID.".into()));
    });
    says(&refused, &["refused the push", "it answered 412"]);
    // Another replica has only the ledger.
    let elsewhere = with(|case| {
        case.ledger = vec![entry(AttemptState::Over(Verdict::Refused), true)];
        (case.replica, case.work) = (Replica::Follows("pod kv-1".to_owned()), None);
    });
    assert_eq!(elsewhere, Conclusion::RefusedForGood(None));
}

#[test]
fn an_earlier_delivery_and_a_wrong_pod_are_explained() {
    let earlier = with(|case| {
        case.ledger = vec![entry(AttemptState::Over(Verdict::Refused), true)];
        case.work.as_mut().unwrap().stage = Some(Stage::Settled);
        case.announced = Some(Announcement::DeliveredEarlier);
    });
    assert_eq!((earlier.clone(), earlier.delivery_status()), (Conclusion::DoneEarlier, DeliveryStatus::Served));
    let elsewhere = with(|case| case.work.as_mut().unwrap().wrong_pod = true);
    assert_eq!(elsewhere.delivery_status(), DeliveryStatus::Stuck);
    says(&elsewhere, &["belongs to another pod"]);
}

#[test]
fn a_delivery_in_progress_is_explained() {
    let still = with(|case| {
        case.ledger = vec![entry(ACCEPTED, true)];
        case.work.as_mut().unwrap().stage = Some(Stage::Settled);
    });
    assert_eq!(
        (still.clone(), still.delivery_status()),
        (Conclusion::DeliveredStillRuns("0a".into()), DeliveryStatus::Served)
    );
    says(&still, &["attempt 0a", "not ended yet"]);
    let again = with(|case| {
        case.ledger = vec![entry(ACCEPTED, true)];
        case.announced = Some(Announcement::Reopened);
    });
    says(&again, &["served again"]);
    says(&with(|case| case.work.as_mut().unwrap().in_progress = true), &["being served now"]);
    says(&case().concludes(), &["in the queue"]);
    let claimed = with(|case| case.ledger = vec![entry(AttemptState::Claimed, false)]);
    assert_eq!(claimed, Conclusion::Queued, "the next connection follows soon");
    says(&with(|case| case.work.as_mut().unwrap().crashes = 4), &["4 starts of its init container"]);
    for conclusion in [again, claimed] {
        assert_eq!(conclusion.delivery_status(), DeliveryStatus::OnItsWay);
    }
}

#[test]
fn a_follower_refers_to_the_leader() {
    let follower = with(|case| {
        (case.replica, case.work) = (Replica::Follows("pod kv-1 at 10.0.0.2".to_owned()), None);
        case.ledger = vec![entry(AttemptState::Unknown, false)];
    });
    says(&follower, &["the leader, pod kv-1", "no complete answer came"]);
    let advice = follower.advice(&name());
    assert!(advice[0].contains("kubernetes-vault explain pod team-a/web in pod kv-1"), "{advice:?}");
    assert_eq!(follower.delivery_status(), DeliveryStatus::Unknown);
}

#[test]
fn a_pod_unknown_to_the_leader_is_explained() {
    let unseen = with(|case| (case.work, case.watch) = (None, Some("the API server answered 403: no".to_owned())));
    says(&unseen, &["has not seen it running", "403"]);
    assert_eq!(unseen.delivery_status(), DeliveryStatus::Stuck);
}

#[test]
fn every_kind_is_unique_and_documented() {
    let text = || "words".to_owned();
    let all = [
        Conclusion::NotFound,
        Conclusion::Deleted(None),
        Conclusion::Unreadable(text()),
        Conclusion::NotWatched,
        Conclusion::NotAnnotated,
        Conclusion::Refused(PodError::NoSuchContainer("x".into())),
        Conclusion::Deleting,
        Conclusion::Delivered(None),
        Conclusion::PodFailed(Phase::Failed),
        Conclusion::KeepFails(text(), true),
        Conclusion::CaConfigMapNotWritten(text().into()),
        Conclusion::InitWaiting,
        Conclusion::InitFailed(1),
        Conclusion::NoAddress,
        Conclusion::NoContainerId,
        Conclusion::NoCluster(vec![]),
        Conclusion::NoLeader,
        Conclusion::NoQuorum,
        Conclusion::DeliveredStillRuns("0a".into()),
        Conclusion::Reopened,
        Conclusion::DoneEarlier,
        Conclusion::WrongPod,
        Conclusion::RefusedForGood(None),
        Conclusion::RoleRefused(RoleName::parse("web").unwrap(), text().into()),
        Conclusion::VaultUnavailable(text().into()),
        Conclusion::LedgerFull,
        Conclusion::AddressShared(text()),
        Conclusion::TokenUsedByAnother("0a".into()),
        Conclusion::HostNetworkClash,
        Conclusion::Unreachable(None),
        Conclusion::Retrying(None),
        Conclusion::CrashLoop(2),
        Conclusion::Limited(Limit::Role),
        Conclusion::Delivering,
        Conclusion::Queued,
        Conclusion::NotSeen(None),
        Conclusion::AskTheLeader(text(), None),
    ];
    let kinds: std::collections::BTreeSet<&str> = all.iter().map(Conclusion::kind).collect();
    assert_eq!(kinds.len(), all.len());
    let page = include_str!("../../../../docs/troubleshooting.md");
    for conclusion in &all {
        says(conclusion, &[]);
        let kind = conclusion.kind();
        assert!(page.contains(&format!("`{kind}`")), "docs/troubleshooting.md does not mention {kind}");
    }
}
