//! Limits are kept, waiting costs nothing, and no pod waits for the pods of another namespace.

use std::net::IpAddr;
use std::time::Duration;

use super::env::{Call, Receiver, TestEnv, status};
use super::fixtures::{pod, running, with_status};
use domain::limits::{Limit, Limits, Rate};
use domain::pod::{ContainerState, Phase, Pod, RoleRequest, Target, Termination};
use domain::vault_error::VaultError;

fn address(n: usize) -> String {
    format!("10.{}.{}.{}", n / 62_500, n / 250 % 250, n % 250 + 1)
}

fn of(namespace: &str, role: &str, n: usize) -> Pod {
    let mut pod = pod(&format!("{namespace}-{n}"), &address(n));
    pod.reference.namespace = namespace.into();
    if let Some(role_request) = &mut pod.role_request {
        role_request.role = Some(role.into());
    }
    pod
}

fn free() -> Limits {
    let most = Rate::MAX;
    Limits { in_flight: Limits::MAX_IN_FLIGHT, vault: most, role: most, namespace: most, ..Limits::default() }
}

/// Sleeps, with some extra time for what is due at the end.
async fn pass(seconds: u64) {
    tokio::time::sleep(Duration::from_millis(seconds * 1_000 + 5)).await;
}

/// Adds pods that answer.
async fn crowd(env: &TestEnv, namespace: &str, role: &str, numbers: std::ops::Range<usize>) {
    for n in numbers {
        env.answers(&address(n), [status(200)]);
        env.apply(&of(namespace, role, n)).await;
    }
}

fn claims(env: &TestEnv) -> usize {
    env.count(|call| *call == Call::Claim)
}

fn limited(env: &TestEnv, limit: Limit) -> usize {
    env.count(|call| *call == Call::Limited(limit))
}

// A cluster with 5,000 pods must not notice the default limits, even if all of them start at once.
#[tokio::test(start_paused = true)]
async fn five_thousand_pods_stay_below_the_default_limits() {
    let env = TestEnv::new();
    env.start();
    crowd(&env, "apps", "sample-app", 0..5_000).await;
    pass(1).await;
    assert_eq!(env.announced("SecretIdDelivered"), 5_000);
    assert_eq!(env.count(|call| matches!(call, Call::Limited(_))), 0);
}

#[tokio::test(start_paused = true)]
async fn a_role_limit_delays_its_pods_without_a_claim() {
    let env = TestEnv::within(Limits { role: Rate::per_second(1), ..free() });
    env.start();
    crowd(&env, "apps", "busy", 0..30).await;
    crowd(&env, "apps", "other", 100..120).await;
    pass(0).await;
    assert_eq!((env.announced("SecretIdDelivered"), claims(&env)), (10 + 20 - 10, 20), "a burst of ten a role");
    assert_eq!(limited(&env, Limit::Role), 20 + 10);
    assert_eq!(env.announced("SecretIdDelayed"), 0, "it is early days");

    pass(4).await;
    assert_eq!((claims(&env), env.wraps()), (20 + 2 * 4, 20 + 2 * 4));

    pass(2).await;
    assert_eq!(env.announced("SecretIdDelayed"), 30 - 2 * 5, "those who have waited for five seconds");

    pass(15).await;
    assert_eq!((env.announced("SecretIdDelivered"), env.wraps()), (50, 50));
    assert_eq!(limited(&env, Limit::Role), 30, "each is counted once");
}

#[tokio::test(start_paused = true)]
async fn a_namespace_limit_delays_only_that_namespace() {
    let env = TestEnv::within(Limits { namespace: Rate::per_second(1), ..free() });
    env.start();
    crowd(&env, "many", "r", 0..30).await;
    crowd(&env, "few", "r", 100..105).await;
    pass(0).await;
    assert_eq!(claims(&env), 10 + 5);
    assert_eq!(limited(&env, Limit::Namespace), 20);

    pass(20).await;
    assert_eq!(env.announced("SecretIdDelivered"), 35);
}

#[tokio::test(start_paused = true)]
async fn a_crowded_namespace_does_not_delay_another() {
    for limits in [
        Limits { vault: Rate::per_second(1), ..free() },
        // Both namespaces also share the role.
        Limits { role: Rate::per_second(1), ..free() },
    ] {
        let env = TestEnv::within(limits);
        env.start();
        crowd(&env, "many", "shared", 0..4_000).await;
        pass(5).await;

        let before = claims(&env);
        assert!(before < 20, "{before} claims");

        crowd(&env, "few", "shared", 10_000..10_001).await;
        pass(2).await;

        let few: IpAddr = address(10_000).parse().unwrap();
        assert_eq!(
            env.count(|call| matches!(call, Call::Push(ip, _) if *ip == few)),
            1,
            "its turn came with the second"
        );
        assert_eq!(claims(&env), before + 2);
    }
}

#[tokio::test(start_paused = true)]
async fn deliveries_in_flight_are_limited() {
    let env = TestEnv::within(Limits { in_flight: 3, ..free() });
    env.start();

    for n in 0..5 {
        env.receiver(&address(n), Receiver::Hangs);
        env.apply(&of("apps", "r", n)).await;
    }

    pass(20).await;
    assert_eq!((claims(&env), env.pushes(), env.wraps()), (3, 3, 3));
    assert_eq!((limited(&env, Limit::InFlight), env.announced("SecretIdDelayed")), (2, 2));

    // The first three time out after 30 s.
    pass(11).await;
    assert!(env.pushes() >= 5, "{} pushes", env.pushes());
}

// Dials of dead addresses must not use up the tokens of reachable pods.
#[tokio::test(start_paused = true)]
async fn an_attempt_without_a_request_takes_no_token() {
    let slow = Rate::MIN;
    let env = TestEnv::within(Limits { vault: slow, role: slow, namespace: slow, ..free() });
    env.start();
    env.apply(&of("apps", "r", 0)).await;
    env.until("dialled", |w| w.count(|call| matches!(call, Call::Dial(_))) >= 5).await;
    crowd(&env, "apps", "r", 1..2).await;
    pass(10).await;
    assert_eq!(env.announced("SecretIdDelivered"), 1);

    // That took the only token of 100 seconds.
    env.answers(&address(0), [status(200)]);
    pass(60).await;
    assert_eq!(env.wraps(), 1);

    pass(60).await;
    assert_eq!(env.wraps(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_sealed_vault_uses_up_no_limit() {
    let env = TestEnv::within(Limits { role: Rate::per_second(1), ..free() });
    env.with(|state| state.vault_errors.insert("r".into(), VaultError::Sealed));
    env.start();
    crowd(&env, "apps", "r", 0..10).await;
    pass(120).await;
    env.with(|state| state.vault_errors.clear());

    let before = env.wraps();
    env.until("all served", |w| w.announced("SecretIdDelivered") == 10).await;
    assert!(env.wraps() <= before + 10 + 1, "{} requests for ten pods", env.wraps() - before);
}

#[tokio::test(start_paused = true)]
async fn a_removed_pod_frees_its_turn() {
    let env = TestEnv::within(Limits { role: Rate::MIN, ..free() });
    env.start();
    crowd(&env, "apps", "r", 0..4).await;
    pass(0).await;
    assert_eq!(claims(&env), 1);

    for n in 1..3 {
        env.send(crate::ports::PodEvent::Removed(of("apps", "r", n).into())).await;
    }

    pass(101).await;
    assert_eq!(claims(&env), 2);

    let last: IpAddr = address(3).parse().unwrap();
    assert_eq!(env.count(|call| matches!(call, Call::Push(ip, _) if *ip == last)), 1);
}

/// Shorter than the longest wait of a crash loop.
const SHORT_TIMEOUT: u64 = 20;

fn restarted(number: usize) -> Pod {
    let mut pod = with_status(of("apps", "r", 0), running(&format!("containerd://apps-0-{number}")));
    if let Some(RoleRequest { target: Target::Init { status, .. }, .. }) = &mut pod.role_request {
        let id = format!("containerd://apps-0-{}", number - 1);
        status.last = Some(Termination { id: Some(id.as_str().into()), exit_code: 1, at: None, message: None });
    }
    pod
}

/// Fails an init container `times` times. Returns how many seconds each next start waited.
async fn crash_loop(env: &TestEnv, times: usize) -> Vec<f64> {
    env.answers(&address(0), [status(503)]);
    env.start();
    env.apply(&of("apps", "r", 0)).await;

    let mut waits = Vec::new();
    for number in 1..=times {
        env.until("pushed", |w| w.pushes() >= number).await;
        let begun = tokio::time::Instant::now();
        env.apply(&restarted(number)).await;
        env.until("pushed again", |w| w.pushes() > number).await;
        waits.push(begun.elapsed().as_secs_f64());
    }

    waits
}

// After a restart of its node, a pod's phase may be `Running` between the starts of its init container.
#[tokio::test(start_paused = true)]
async fn a_crash_loop_is_counted_whatever_the_phase() {
    let env = TestEnv::within(free());
    env.answers(&address(0), [status(503)]);
    env.start();
    env.apply(&Pod { phase: Phase::Running, ..of("apps", "r", 0) }).await;

    for number in 1..=6 {
        env.until("pushed", |w| w.pushes() >= number).await;
        let between = with_status(restarted(number), ContainerState::Waiting);
        env.apply(&Pod { phase: Phase::Running, ..between }).await;
        env.apply(&Pod { phase: Phase::Running, ..restarted(number) }).await;
    }

    env.until("all but the first restart wait", |w| limited(w, Limit::Pod) == 5).await;
}

#[tokio::test(start_paused = true)]
async fn a_crash_loop_backs_off_up_to_a_minute() {
    let env = TestEnv::within(free());
    let waits = crash_loop(&env, 12).await;
    assert!(waits[0] < 0.1, "the first restart is served at once: {waits:?}");
    // Steps double, and each wait is between half of its step and the whole step.
    assert!(waits.windows(3).all(|w| w[2] >= w[0]), "{waits:?}");
    assert!(waits.iter().all(|wait| *wait <= 60.1) && waits[11] >= 29.0, "{waits:?}");
    assert_eq!(limited(&env, Limit::Pod), 11);
    assert!(env.announced("SecretIdDelayed") >= 4, "those of more than five seconds");

    // It delays no other pod, and a first start does not wait.
    env.apply(&restarted(13)).await;
    crowd(&env, "apps", "r", 1..2).await;
    pass(0).await;
    assert_eq!(env.announced("SecretIdDelivered"), 1);
}

#[tokio::test(start_paused = true)]
async fn crash_loop_max_limits_the_delay() {
    let env = TestEnv::within(Limits { crash_loop: Duration::from_secs(5), ..free() });
    let waits = crash_loop(&env, 12).await;
    assert!(waits.iter().all(|wait| *wait <= 5.1) && waits[11] >= 2.5, "{waits:?}");
}

// Each start that ended while Vault was down used to delay the next one, until none lasted until its turn.
#[tokio::test(start_paused = true)]
async fn an_outage_of_vault_causes_no_crash_loop_delay() {
    let env = TestEnv::within(free());
    env.with(|state| state.sealed = true);
    env.answers(&address(0), [status(200)]);
    env.start();
    env.apply(&of("apps", "r", 0)).await;

    for number in 1..=12 {
        pass(SHORT_TIMEOUT).await;
        env.apply(&restarted(number)).await;
    }

    pass(SHORT_TIMEOUT).await;
    env.with(|state| state.sealed = false);
    env.apply(&restarted(13)).await;
    pass(SHORT_TIMEOUT).await;
    assert_eq!(env.announced("SecretIdDelivered"), 1);
    assert_eq!(limited(&env, Limit::Pod), 0, "no start cost a secret_id");
}

#[tokio::test(start_paused = true)]
async fn starts_that_end_early_do_not_extend_the_back_off() {
    let env = TestEnv::within(free());
    crash_loop(&env, 12).await;

    let before = env.pushes();
    env.apply(&restarted(13)).await;
    pass(SHORT_TIMEOUT).await;
    env.apply(&restarted(14)).await;
    pass(1).await;
    assert_eq!(env.pushes(), before, "a new start does not end the wait");

    pass(SHORT_TIMEOUT - 1).await;
    env.apply(&restarted(15)).await;
    pass(SHORT_TIMEOUT).await;
    assert!(env.pushes() > before, "a minute is the longest wait");
}

// In a fast loop the watch misses some of the starts.
#[tokio::test(start_paused = true)]
async fn a_missed_start_does_not_end_a_crash_loop() {
    let env = TestEnv::within(free());
    env.answers(&address(0), [status(503)]);
    env.start();
    env.apply(&of("apps", "r", 0)).await;

    for number in [1, 2, 3] {
        env.until("pushed", |w| w.pushes() >= number).await;
        env.apply(&restarted(number)).await;
    }

    env.until("pushed", |w| w.pushes() >= 4).await;
    let before = limited(&env, Limit::Pod);
    env.apply(&restarted(6)).await;
    env.until("backed off", |w| limited(w, Limit::Pod) > before).await;
}
