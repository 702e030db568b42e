//! Each test has its own address, because the process remembers fallbacks.

use std::time::Duration;

use tokio::time::advance;

use crate::Hello::{Classical, Hybrid};
use crate::Hellos;

/// Returns the warning.
fn connect_behind_firewall(address: &str) -> Option<String> {
    let mut hellos = Hellos::for_address(address);
    while hellos.next() == Hybrid {
        assert!(hellos.on_failure(Hybrid, "a\x1breset"));
    }

    assert_eq!(hellos.next(), Classical);
    hellos.on_success(Classical).map(|warning| warning.to_string())
}

#[tokio::test(start_paused = true)]
async fn fallback_lasts_a_minute_and_then_an_hour_each_time() {
    for minutes in [1, 60, 60] {
        let warning = connect_behind_firewall("long").unwrap();
        assert!(warning.contains(&format!("next {minutes} min")) && warning.contains("(a reset)"), "{warning}");

        advance(Duration::from_secs(minutes * 60 - 1)).await;
        assert_eq!(Hellos::for_address("long").next(), Classical);
        assert_eq!(Hellos::for_address("another").next(), Hybrid);
        assert_eq!(connect_behind_firewall("long"), None);

        advance(Duration::from_secs(1)).await;
    }

    assert!(Hellos::for_address("long").on_success(Hybrid).is_none());
    assert!(connect_behind_firewall("long").unwrap().contains("next 1 min"));
}

#[tokio::test(start_paused = true)]
async fn parallel_requests_warn_once() {
    let mut slower = Hellos::for_address("parallel");
    advance(Duration::from_secs(2)).await;
    slower.on_failure(Hybrid, "silence");
    assert_eq!(slower.next(), Classical);

    assert!(connect_behind_firewall("parallel").is_some());
    assert!(slower.on_success(Classical).is_none());

    advance(Duration::from_mins(1)).await;
    assert_eq!(Hellos::for_address("parallel").next(), Hybrid);
}

#[tokio::test(start_paused = true)]
async fn outage_starts_no_fallback() {
    let mut hellos = Hellos::for_address("down");
    assert!(hellos.on_failure(Hybrid, "a reset"));
    assert!(hellos.on_failure(Hybrid, "a reset"));
    assert!(!hellos.on_failure(Classical, "a reset"));

    assert_eq!(Hellos::for_address("down").next(), Hybrid);
}

#[tokio::test(start_paused = true)]
async fn server_that_requires_the_hybrid_ends_the_fallback() {
    connect_behind_firewall("strict");

    let mut hellos = Hellos::for_address("strict");
    assert!(hellos.on_failure(Classical, "an alert"));
    assert_eq!(hellos.next(), Hybrid);
    assert!(hellos.on_success(Hybrid).is_none());

    assert_eq!(Hellos::for_address("strict").next(), Hybrid);
}

#[tokio::test(start_paused = true)]
async fn one_quick_failure_starts_no_fallback() {
    let mut hellos = Hellos::for_address("balanced");

    assert!(hellos.on_failure(Hybrid, "a reset"));
    assert_eq!(hellos.next(), Hybrid);
}
