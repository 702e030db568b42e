//! How instances end, and how a new leader settles what an earlier one left.

use std::time::Duration;

use super::env::{Call, Receiver, TestEnv, broken, status};
use super::fixtures::{pod, running, with_status};
use crate::clock::Clock as _;
use crate::ports::{Incident, PodEvent};
use domain::ids::Timestamp;
use domain::pod::{ContainerState, Phase, Pod, RoleRequest, Target, Termination};

const IP: &str = "10.0.0.1";

fn exited(pod: Pod, code: i32) -> Pod {
    let id = "containerd://web-0-0".into();
    with_status(pod, ContainerState::Terminated(Termination { id: Some(id), exit_code: code, at: None, message: None }))
}

fn restarted(pod: Pod, from: i32, number: usize) -> Pod {
    let before = format!("containerd://web-0-{}", number - 1);
    let mut pod = with_status(pod, running(&format!("containerd://web-0-{number}")));
    if let Some(RoleRequest { target: Target::Init { status, .. }, .. }) = &mut pod.role_request {
        status.last = Some(Termination { id: Some(before.as_str().into()), exit_code: from, at: None, message: None });
    }
    pod
}

/// Sets when the init container started.
fn since(mut pod: Pod, started: Timestamp) -> Pod {
    if let Some(RoleRequest { target: Target::Init { status, .. }, .. }) = &mut pod.role_request
        && let ContainerState::Running { since, .. } = &mut status.state
    {
        *since = Some(started);
    }
    pod
}

async fn one_unknown() -> TestEnv {
    let env = TestEnv::with_pod([broken()]).await;
    env.until("unknown", |w| w.count(|call| *call == Call::Outcome) == 1).await;
    env.receiver(IP, Receiver::Silent);
    env
}

fn revoked(env: &TestEnv) -> usize {
    env.count(|call| matches!(call, Call::Revoke(..)))
}

// A removal from the selection may also mean that the pod is no longer pending.
#[tokio::test(start_paused = true)]
async fn a_removed_pod_with_an_open_attempt_is_read() {
    let env = one_unknown().await;
    let mut up = exited(pod("web-0", IP), 0);
    up.phase = Phase::Running;
    env.with(|state| state.found.insert("web-0".into(), up));
    env.send(PodEvent::Removed(pod("web-0", IP).into())).await;
    env.until("read and settled", |w| w.count(|call| *call == Call::Outcome) == 2).await;
    assert_eq!(env.count(|call| *call == Call::Read("web-0".into())), 1);
    assert_eq!(revoked(&env), 0);
}

#[tokio::test(start_paused = true)]
async fn an_unknown_end_is_counted_and_revokes_nothing() {
    let env = one_unknown().await;
    env.send(PodEvent::Removed(pod("web-0", IP).into())).await;
    env.until("counted", |w| w.count(|call| *call == Call::Incident(Incident::FateUnknown)) == 1).await;
    assert_eq!(revoked(&env), 0);
}

#[tokio::test(start_paused = true)]
async fn a_settled_delivery_costs_no_read() {
    let env = TestEnv::with_pod([status(200)]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    env.send(PodEvent::Removed(pod("web-0", IP).into())).await;
    env.advance(60).await;
    assert_eq!(env.count(|call| matches!(call, Call::Read(_))), 0);
}

#[tokio::test(start_paused = true)]
async fn a_recreated_pod_gets_its_own_secret_id() {
    let env = TestEnv::with_pod([status(200)]).await;
    env.until("first", |w| w.announced("SecretIdDelivered") == 1).await;
    env.send(PodEvent::Removed(pod("web-0", IP).into())).await;

    let mut again = pod("web-0", IP);
    again.reference.uid = "uid-again".into();
    env.apply(&again).await;
    env.until("second", |w| w.announced("SecretIdDelivered") == 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_restart_without_a_status_is_a_new_instance() {
    let env = one_unknown().await;
    env.answers(IP, [status(200)]);
    env.apply(&since(restarted(pod("web-0", IP), 1, 1), env.now().plus(Duration::from_secs(60)))).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    env.until("the first one's is destroyed", |w| revoked(w) == 1).await;
}

// A status that is behind: the push may have reached the next start.
#[tokio::test(start_paused = true)]
async fn a_secret_id_of_the_next_start_is_not_revoked() {
    let env = one_unknown().await;
    env.answers(IP, [status(200)]);
    env.apply(&since(restarted(pod("web-0", IP), 137, 1), env.now())).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    env.until("counted", |w| w.count(|call| *call == Call::Incident(Incident::FateUnknown)) == 1).await;
    assert_eq!(revoked(&env), 0);
}

#[tokio::test(start_paused = true)]
async fn a_failure_after_a_lost_answer_revokes_nothing() {
    let env = one_unknown().await;
    let attempt = env.with(|state| state.ledger.open().next().unwrap().1.attempts[0].id.clone());
    let message = Some(format!("attempt={attempt}\ndirectory: the volume is full").into());
    let end = Termination { id: Some("containerd://web-0-0".into()), exit_code: 4, at: None, message };
    env.apply(&with_status(pod("web-0", IP), ContainerState::Terminated(end))).await;
    env.until("settled", |w| w.with(|state| state.ledger.open().next().is_none())).await;
    assert_eq!((revoked(&env), env.count(|call| *call == Call::Incident(Incident::FateUnknown))), (0, 0));
}

// It has closed its port, and Vault is slow.
#[tokio::test(start_paused = true)]
async fn a_container_that_reads_secrets_gets_one_push() {
    let env = TestEnv::with_pod([status(200)]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    env.receiver(IP, Receiver::Silent);
    env.advance(300).await;
    env.apply(&exited(pod("web-0", IP), 10)).await;
    env.advance(60).await;
    assert_eq!((env.wraps(), revoked(&env)), (1, 0));

    for reason in ["SecretIdDeliveredAgain", "InitContainerUnreachable", "PushRefused", "SecretIdNotDelivered"] {
        assert_eq!(env.announced(reason), 0, "{reason}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_is_delayed() {
    let env = TestEnv::with_pod([status(503)]).await;
    let before = tokio::time::Instant::now();

    for number in 1..=8 {
        env.until("pushed", |w| w.pushes() >= number).await;
        env.apply(&restarted(pod("web-0", IP), 1, number)).await;
    }

    assert!(before.elapsed().as_secs() > 30, "{:?}", before.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_continues_open_deliveries() {
    let first = one_unknown().await;
    first.ended.cancel();

    let second = first.next_leader();
    second.answers(IP, [status(200)]);
    second.start();
    second.send(PodEvent::Restarted).await;
    second.apply(&pod("web-0", IP)).await;
    second.send(PodEvent::Synced).await;
    second.until("delivered by the second", |w| w.announced("SecretIdDelivered") == 1).await;

    // The answer names its attempt, so the first leader's attempt was refused. Its token was lost with that leader,
    // its accessor was not.
    second.until("destroyed", |w| w.count(|call| *call == Call::Revoke("secret-1".into(), false)) == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_reads_open_pods_not_in_its_list() {
    let first = one_unknown().await;
    first.ended.cancel();

    let second = first.next_leader();
    let mut up = exited(pod("web-0", IP), 0);
    up.phase = Phase::Running;
    second.with(|state| state.found.insert("web-0".into(), up));
    second.start();
    second.send(PodEvent::Restarted).await;
    second.send(PodEvent::Synced).await;
    second.until("settled", |w| w.count(|call| *call == Call::Outcome) == 2).await;
    assert!(second.with(|state| state.ledger.open().next().is_none()));
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_does_not_repeat_a_delivery() {
    let first = TestEnv::with_pod([status(200)]).await;
    first.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    first.ended.cancel();
    first.receiver(IP, Receiver::Silent);

    let second = first.next_leader();
    second.start();
    second.apply(&pod("web-0", IP)).await;
    second.advance(20).await;
    assert_eq!(second.wraps(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_respects_a_final_refusal() {
    let first = TestEnv::with_pod([status(404)]).await;
    first.until("refused", |w| w.announced("PushRefused") == 1).await;
    first.ended.cancel();

    let second = first.next_leader();
    second.start();
    second.apply(&pod("web-0", IP)).await;
    second.until("announced again", |w| w.announced("PushRefused") == 2).await;
    second.advance(120).await;
    assert_eq!((second.pushes(), second.announced("SecretIdDeliveredAgain")), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_pod_not_in_a_new_complete_list_is_removed() {
    let env = one_unknown().await;
    env.send(PodEvent::Restarted).await;
    env.send(PodEvent::Synced).await;
    env.until("read", |w| w.count(|call| *call == Call::Read("web-0".into())) == 1).await;
}

// A new leader's watch may be behind that of the previous one.
#[tokio::test(start_paused = true)]
async fn a_start_not_yet_in_the_watch_is_not_lost() {
    let first = TestEnv::new();
    first.answers(IP, [broken()]);
    first.start();

    let newer = restarted(pod("web-0", IP), 1, 1);
    first.apply(&newer).await;
    first.until("unknown", |w| w.count(|call| *call == Call::Outcome) == 1).await;
    first.ended.cancel();
    first.receiver(IP, Receiver::Silent);

    let second = first.next_leader();
    second.with(|state| state.found.insert("web-0".into(), newer.clone()));
    second.start();

    second.send(PodEvent::Restarted).await;
    second.apply(&pod("web-0", IP)).await;
    second.send(PodEvent::Synced).await;
    second.until("read", |w| w.count(|call| *call == Call::Read("web-0".into())) == 1).await;
    second.advance(20).await;
    assert_eq!(second.count(|call| *call == Call::Incident(Incident::FateUnknown)), 0);
    assert_eq!(second.with(|state| state.ledger.open().filter(|(_, entry)| entry.closed.is_none()).count()), 2);

    // The watch has caught up.
    second.answers(IP, [status(200)]);
    second.apply(&newer).await;
    second.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    second.until("the first one's is destroyed", |w| revoked(w) == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_start_missing_in_a_fresh_read_is_lost() {
    let first = one_unknown().await;
    first.ended.cancel();

    let second = first.next_leader();
    let newer = restarted(pod("web-0", IP), 1, 2);
    second.with(|state| state.found.insert("web-0".into(), newer.clone()));
    second.start();
    second.apply(&newer).await;
    second.until("counted", |w| w.count(|call| *call == Call::Incident(Incident::FateUnknown)) == 1).await;
    assert_eq!(revoked(&second), 0);
}

#[tokio::test(start_paused = true)]
async fn reads_for_earlier_leaders_delay_no_delivery() {
    const LEFT: usize = 300;

    let address = |n: usize| format!("10.1.{}.{}", n / 250, n % 250 + 1);
    let first = TestEnv::new();
    first.start();

    for n in 0..LEFT {
        // Half of them never answer: they are only claimed.
        if n % 2 == 0 {
            first.answers(&address(n), [broken()]);
        }
        first.apply(&pod(&format!("left-{n}"), &address(n))).await;
    }

    first.until("all are begun", |w| w.count(|call| *call == Call::Claim) >= LEFT && w.pushes() >= LEFT / 2).await;
    first.advance(1).await;
    first.ended.cancel();

    let second = first.next_leader();
    second.answers("10.9.0.1", [status(200)]);
    second.start();

    let begun = tokio::time::Instant::now();
    second.send(PodEvent::Restarted).await;
    second.send(PodEvent::Synced).await;
    second.apply(&pod("web-0", "10.9.0.1")).await;
    second.until("the new one is served", |w| w.announced("SecretIdDelivered") == 1).await;

    let reads = |w: &TestEnv| w.count(|call| matches!(call, Call::Read(_)));
    assert!(begun.elapsed().as_millis() < 100, "{:?}", begun.elapsed());
    assert!(reads(&second) < 10, "{} reads", reads(&second));

    second.until("all are read", |w| reads(w) == LEFT).await;
    assert!(begun.elapsed().as_secs() >= 5, "{:?}", begun.elapsed());

    second.advance(1).await;
    assert!(second.with(|state| state.ledger.open().next().is_none()));
}

// A 200 of the Go init container leaves earlier attempts open in a closed entry.
#[tokio::test(start_paused = true)]
async fn a_new_leader_settles_closed_entries() {
    for seen in [true, false] {
        let first = TestEnv::with_pod([broken(), super::env::bare_200()]).await;
        first.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
        first.ended.cancel();
        first.receiver(IP, Receiver::Silent);

        let second = first.next_leader();
        let end = exited(pod("web-0", IP), 1);
        second.with(|state| state.found.insert("web-0".into(), end.clone()));
        second.start();
        second.send(PodEvent::Restarted).await;

        if seen {
            second.apply(&pod("web-0", IP)).await;
            second.apply(&end).await;
        }

        second.send(PodEvent::Synced).await;
        second.until("the first is destroyed", |w| revoked(w) == 1).await;
        second.advance(1).await;
        assert!(second.with(|state| state.ledger.open().next().is_none()));
    }
}

// The Go init container answers 200, but keeps waiting.
#[tokio::test(start_paused = true)]
async fn a_new_leader_settles_earlier_generations() {
    let first = TestEnv::with_pod([broken(), super::env::bare_200(), broken()]).await;
    first.until("served again", |w| w.pushes() == 3 && w.count(|call| *call == Call::Outcome) == 3).await;
    first.ended.cancel();
    first.receiver(IP, Receiver::Silent);

    let second = first.next_leader();
    second.start();
    second.send(PodEvent::Restarted).await;
    second.apply(&pod("web-0", IP)).await;
    second.send(PodEvent::Synced).await;
    second.apply(&exited(pod("web-0", IP), 1)).await;
    second.until("both are destroyed", |w| revoked(w) == 2).await;
    second.advance(1).await;
    assert!(second.with(|state| state.ledger.open().next().is_none()));
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_returns_is_served_again() {
    let env = one_unknown().await;
    env.with(|state| state.found.insert("web-0".into(), pod("web-0", IP)));

    // One list lacked the pod, the next one has it.
    env.send(PodEvent::Restarted).await;
    env.send(PodEvent::Synced).await;
    env.until("read", |w| w.count(|call| *call == Call::Read("web-0".into())) == 1).await;
    env.advance(1).await;
    env.apply_accepting("web-0", IP).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
}
