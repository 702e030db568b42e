//! At the end of a leadership, running work ends in bounded time and nothing new starts.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::env::{Call, Receiver, TestEnv, status};
use super::fixtures::pod;
use domain::limits::{Limits, Rate};

const IP: &str = "10.0.0.1";

/// Longer than any drain.
const LIMIT: Duration = Duration::from_secs(60);

/// Ends the leadership, and returns how long the service kept running.
async fn ends_after(env: &TestEnv, service: tokio::task::JoinHandle<()>) -> Duration {
    let begun = Instant::now();
    env.ended.cancel();
    timeout(LIMIT, service).await.expect("it ends").unwrap();
    begun.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_running_push_completes_and_is_recorded() {
    let env = TestEnv::new();
    env.receiver(IP, Receiver::TakesAfter(Duration::from_secs(7)));

    let service = env.start();
    env.apply(&pod("web-0", IP)).await;
    env.until("pushed", |w| w.pushes() == 1).await;

    let took = ends_after(&env, service).await;
    assert!((6..8).contains(&took.as_secs()), "{took:?}");
    assert_eq!(env.announced("SecretIdDelivered"), 1);
    assert!(env.with(|state| state.ledger.open().next().is_none()), "its outcome is in the ledger");
}

#[tokio::test(start_paused = true)]
async fn a_hanging_push_delays_shutdown_by_ten_seconds() {
    let env = TestEnv::new();
    env.receiver(IP, Receiver::Hangs);

    let service = env.start();
    env.apply(&pod("web-0", IP)).await;
    env.until("pushed", |w| w.pushes() == 1).await;

    let took = ends_after(&env, service).await;
    assert_eq!(took.as_secs(), 10, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn waiting_pods_do_not_delay_shutdown() {
    let env = TestEnv::within(Limits { vault: Rate::MIN, ..Limits::default() });
    let service = env.start();

    for n in 1..=20 {
        let ip = format!("10.0.0.{n}");
        env.answers(&ip, [status(200)]);
        env.apply(&pod(&format!("web-{n}"), &ip)).await;
    }

    env.until("the first is served", |w| w.announced("SecretIdDelivered") == 1).await;
    let took = ends_after(&env, service).await;
    assert!(took.as_secs() < 1, "{took:?}");

    env.advance(300).await;
    assert_eq!((env.count(|call| *call == Call::Claim), env.pushes()), (1, 1));
}
