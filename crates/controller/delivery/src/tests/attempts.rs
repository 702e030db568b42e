//! One attempt, and what follows from each answer.

use std::time::Duration;

use super::env::{Call, Receiver, TestEnv, bare_200, broken, status};
use super::fixtures::{pod, running, with_status};
use crate::ports::PodEvent;
use domain::announcement::Announcement;
use domain::delivery::Answer;
use domain::pod::{ContainerState, Pod, RoleRequest, Target, Termination};

const IP: &str = "10.0.0.1";

#[tokio::test(start_paused = true)]
async fn each_step_waits_for_the_previous_one() {
    let env = TestEnv::with_pod([status(200)]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;

    let ip = IP.parse().unwrap();
    let steps = vec![
        Call::Claim,
        Call::Dial(ip),
        Call::Wrap("sample-app".into()),
        Call::Issued,
        Call::Push(ip, "token-1".into()),
        Call::HungUp(ip),
        Call::Outcome,
        Call::Delivered,
        Call::Announce("SecretIdDelivered"),
    ];
    assert_eq!(env.trace(), steps);
}

// The Go version issues surplus secret_ids when a status is behind.
#[tokio::test(start_paused = true)]
async fn an_old_status_costs_no_second_secret_id() {
    let env = TestEnv::with_pod([status(200)]).await;
    env.until("delivered", |w| w.pushes() == 1).await;

    // The container has exited, but its status says "running" for another 25 s.
    env.receiver(IP, Receiver::Silent);

    for _ in 0..25 {
        env.apply(&pod("web-0", IP)).await;
        env.advance(1).await;
    }

    env.advance(120).await;
    assert_eq!(env.wraps(), 1);
}

#[tokio::test(start_paused = true)]
async fn vault_is_not_asked_without_a_handshake() {
    let env = TestEnv::new();
    env.start();
    env.apply(&pod("web-0", IP)).await;
    env.until("dialled often", |w| w.count(|call| matches!(call, Call::Dial(_))) >= 30).await;
    assert_eq!(env.wraps(), 0);
    assert!(env.announced("InitContainerUnreachable") >= 1);
    // One claim covers all its dials, so an unreachable pod does not fill the ledger.
    assert_eq!(env.count(|call| *call == Call::Claim), 1);

    env.answers(IP, [status(200)]);
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
}

#[tokio::test(start_paused = true)]
async fn late_status_of_a_restart_in_place_is_no_alarm() {
    for (not_logged_in, reason) in [(None, "InitContainerUnreachable"), (Some("sealed"), "VaultUnavailable")] {
        let env = TestEnv::new();
        env.with(|state| state.not_logged_in = not_logged_in);
        env.start();

        let mut restarted = Pod { has_keep: true, ..pod("web-0", IP) };
        if let Some(RoleRequest { target: Target::Init { status, .. }, .. }) = &mut restarted.role_request {
            status.last = Some(Termination { id: None, exit_code: 137, at: None, message: None });
        }

        env.apply(&restarted).await;
        env.advance(25).await;
        assert_eq!((env.with(|state| state.announcements.len()), env.wraps()), (0, 0));

        env.until("announced", |w| w.announced(reason) > 0).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_busy_receiver_gets_the_same_attempt_again() {
    let env = TestEnv::with_pod([status(409), status(409), status(200)]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(env.wraps(), 1);
    assert_eq!(env.pushes(), 3);
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_push_is_explained_and_not_counted() {
    for (lease_lost, why) in [(true, "lost its lease"), (false, "the wrapping token was too old")] {
        let env = TestEnv::with_pod([status(409)]).await;
        env.until("busy", |w| w.pushes() == 1).await;
        env.with(|state| state.lease_lost = lease_lost);
        env.until("given up", |w| w.announced("SecretIdRetrying") == 1).await;

        let announced = env.with(|state| state.announcements.last().map(Announcement::note)).unwrap();
        assert!(announced.contains(why), "{announced}");
        assert_eq!(env.with(|state| state.pushes_counted), env.pushes());
    }
}

#[tokio::test(start_paused = true)]
async fn delivery_time_excludes_recording_the_outcome() {
    let env = TestEnv::new();
    let took = Duration::from_secs(2);
    env.receiver(IP, Receiver::TakesAfter(took));

    // The outcome is recorded seconds later.
    env.with(|state| state.outcomes_lost = 5);
    env.start();
    env.apply(&pod("web-0", IP)).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;

    let announced = env.with(|state| state.announcements.last().cloned());
    let measured = took..took + Duration::from_millis(100);
    assert!(
        matches!(announced, Some(Announcement::Delivered { after, .. }) if measured.contains(&after)),
        "{announced:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn after_a_push_no_other_address_is_tried() {
    let env = TestEnv::new();
    let other = "fd00::1".parse().unwrap();
    env.answers(IP, [status(409), status(200)]);
    env.answers("fd00::1", [status(200)]);
    env.start();

    let mut both = pod("web-0", IP);
    both.ips.push(other);
    env.apply(&both).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(env.count(|call| *call == Call::Dial(other)), 0);
}

#[tokio::test(start_paused = true)]
async fn a_refused_secret_id_is_revoked_and_replaced() {
    for refused in [422, 503, 500, 421] {
        let env = TestEnv::with_pod([status(refused), status(200)]).await;
        env.with(|state| state.found.insert("web-0".into(), pod("web-0", IP)));
        env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
        let revoked = Call::Revoke("secret-1".into(), true);
        assert_eq!(env.count(|call| *call == revoked), 1, "{refused}: {:?}", env.trace());
        assert_eq!(env.wraps(), 2);
    }
}

// If this leader dies in between, the next one finds the attempt unsettled and revokes its secret_id.
#[tokio::test(start_paused = true)]
async fn a_refusal_is_recorded_after_the_revocation() {
    for refused in [503, 404, 410] {
        let env = TestEnv::with_pod([status(refused)]).await;
        env.until("recorded", |w| w.count(|call| *call == Call::Outcome) == 1).await;
        let trace = env.trace();
        let place = |step: &Call| trace.iter().position(|call| call == step).unwrap();
        assert!(place(&Call::Revoke("secret-1".into(), true)) < place(&Call::Outcome), "{refused}: {trace:?}");
    }
}

// In a virtual cluster an init container has the UID of another pod in its mounts.
#[tokio::test(start_paused = true)]
async fn a_repeated_wrong_pod_answer_is_announced() {
    let env = TestEnv::with_pod([status(421)]).await;
    env.with(|state| state.found.insert("web-0".into(), pod("web-0", IP)));
    env.until("announced", |w| w.announced("SecretIdRetrying") == 1).await;
    assert_eq!(env.pushes(), 2);
}

// The init container answers 408 and keeps waiting.
#[tokio::test(start_paused = true)]
async fn a_delayed_push_is_followed_by_another() {
    let env = TestEnv::with_pod([status(408), status(200)]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!((env.pushes(), env.wraps()), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn a_used_token_is_a_security_event() {
    let used = Answer::complete(422, &"used".into(), None, true, None);
    let env = TestEnv::with_pod([used, status(200)]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(env.announced("WrappingTokenUsedByAnother"), 1);
}

#[tokio::test(start_paused = true)]
async fn retry_after_is_honoured() {
    let later = Answer::complete(503, &"".into(), None, false, Some(Duration::from_secs(40)));
    let env = TestEnv::with_pod([later, status(200)]).await;
    env.until("refused", |w| w.pushes() == 1).await;
    env.advance(39).await;
    assert_eq!(env.pushes(), 1);
    env.until("pushed again", |w| w.pushes() == 2).await;
}

#[tokio::test(start_paused = true)]
async fn a_final_answer_ends_it_for_this_instance() {
    for last in [400, 404, 405, 412, 301, 204, 418] {
        let env = TestEnv::with_pod([status(last)]).await;
        env.until("refused", |w| w.announced("PushRefused") == 1).await;
        env.advance(600).await;
        assert_eq!(env.pushes(), 1, "{last}");
        assert_eq!(env.count(|call| *call == Call::Revoke("secret-1".into(), true)), 1);

        // A restart is a new instance.
        env.answers(IP, [status(200)]);
        env.apply(&with_status(pod("web-0", IP), running("containerd://web-0-1"))).await;
        env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_410_settles_and_revokes_its_secret_id() {
    let env = TestEnv::with_pod([status(410)]).await;
    env.until("settled", |w| w.announced("SecretIdDeliveredEarlier") == 1).await;
    assert_eq!(env.count(|call| *call == Call::Revoke("secret-1".into(), true)), 1);
}

// The connection closes, the container hangs, or it exits while it answers.
#[tokio::test(start_paused = true)]
async fn an_unknown_attempt_is_not_revoked_before_the_exit() {
    let env = TestEnv::with_pod([broken(), broken(), status(503), status(503)]).await;
    env.until("three attempts", |w| w.pushes() >= 3).await;
    assert_eq!(env.count(|call| matches!(call, Call::Revoke(name, _) if name == "secret-1" || name == "secret-2")), 0);

    let failed = ContainerState::Terminated(Termination {
        id: Some("containerd://web-0-0".into()),
        exit_code: 1,
        at: None,
        message: None,
    });

    env.receiver(IP, Receiver::Silent);
    env.apply(&with_status(pod("web-0", IP), failed)).await;

    for name in ["secret-1", "secret-2"] {
        let revoked = Call::Revoke(name.into(), true);
        env.until("refused by its exit", |w| w.count(|call| *call == revoked) == 1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_200_settles_earlier_attempts_unless_from_go() {
    let rust = TestEnv::with_pod([broken(), status(200)]).await;
    rust.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(rust.count(|call| *call == Call::Revoke("secret-1".into(), true)), 1);
    let go = TestEnv::with_pod([broken(), bare_200()]).await;
    go.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(go.count(|call| matches!(call, Call::Revoke(..))), 0);
}

#[tokio::test(start_paused = true)]
async fn a_container_that_still_listens_is_served_again() {
    let env = TestEnv::with_pod([bare_200()]).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    env.receiver(IP, Receiver::Silent);
    env.advance(100).await;
    assert_eq!(env.wraps(), 1);

    env.answers(IP, [bare_200()]);
    env.until("served again", |w| w.announced("SecretIdDelivered") == 2).await;
    assert_eq!(env.announced("SecretIdDeliveredAgain"), 1);
}

#[tokio::test(start_paused = true)]
async fn pods_of_one_name_are_each_served_once() {
    let env = TestEnv::new();
    env.start();

    let (one, mut two) = (pod("web-0", "10.0.0.1"), pod("web-0", "10.0.0.2"));
    two.reference.namespace = "other".into();
    two.reference.uid = "another-uid".into();
    env.answers("10.0.0.1", [status(200)]);
    env.answers("10.0.0.2", [status(200)]);

    for _ in 0..3 {
        env.apply(&one).await;
        env.apply(&two).await;
    }

    env.until("both", |w| w.announced("SecretIdDelivered") == 2).await;
    env.send(PodEvent::Synced).await;
    env.advance(10).await;
    assert_eq!(env.pushes(), 2);
}
