//! What a pod's Events say about its calls and reports.

use std::time::Duration;

use wire::report::Report;

use super::env::{broken, status};
use super::fixtures::pod;
use super::overload::{CALL, Port, address, failing};
use crate::calls::history::RequestKind;
use domain::announcement::Announcement;
use domain::call::CallError;

async fn port() -> Port {
    Port::new(Duration::ZERO, Duration::ZERO).await
}

fn notes(port: &Port) -> String {
    port.env.with(|state| state.announcements.iter().map(Announcement::note).collect())
}

async fn report_through_proxy(port: &Port, number: u32) {
    let token = port.add_pod(number);

    assert!(port.listener.take_report(token.as_bytes(), [127, 0, 0, 6].into(), failing()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn report_through_a_proxy_names_the_value_mesh() {
    let port = port().await;
    report_through_proxy(&port, 0).await;

    assert_eq!(port.env.announced("ReportRefused"), 1);
    assert!(notes(&port).contains("127.0.0.6") && notes(&port).contains("value mesh"), "{}", notes(&port));
}

#[tokio::test(start_paused = true)]
async fn temporary_refusal_has_an_event_if_it_lasts() {
    let port = Port::new(Duration::from_secs(60), Duration::ZERO).await;

    for expected in [0, 1, 1] {
        tokio::join!(port.report(0), port.send(0, CALL));
        assert_eq!((port.env.announced("ReportRefused"), port.env.announced("SecretIdDelayed")), (expected, expected));
        port.env.advance(1).await;
    }
}

#[tokio::test(start_paused = true)]
async fn accepted_report_ends_a_series_of_refusals() {
    let port = port().await;
    let token = port.add_pod(0);

    for (seconds, is_accepted) in [(60, false), (0, true), (60, false)] {
        port.env.with(|state| state.read_takes = Duration::from_secs(seconds));
        if is_accepted {
            port.listener.take_report(token.as_bytes(), address(0), Report::default()).await.unwrap();
        } else {
            assert!(port.report(0).await.starts_with("HTTP/1.1 503"));
        }
        port.env.advance(5).await;
    }

    assert_eq!(port.env.announced("ReportRefused"), 0);
}

#[tokio::test(start_paused = true)]
async fn pod_does_not_erase_the_refusal_of_its_stolen_token() {
    let port = port().await;
    report_through_proxy(&port, 0).await;

    port.listener.take_report(b"pod-0", address(0), failing()).await.unwrap();
    assert!(port.listener.calls.wrong_address().is_some());

    port.env.advance(121).await;
    assert_eq!(port.listener.calls.wrong_address(), None);
}

#[tokio::test(start_paused = true)]
async fn pod_and_its_stolen_token_have_a_refusal_each() {
    let port = Port::new(Duration::from_secs(60), Duration::ZERO).await;
    for _ in 0..2 {
        port.env.advance(1).await;
        port.report(0).await;
    }
    assert_eq!(port.env.announced("ReportRefused"), 1);

    port.env.with(|state| state.read_takes = Duration::ZERO);
    report_through_proxy(&port, 0).await;

    assert_eq!(port.env.announced("ReportRefused"), 2);
    assert_eq!(port.listener.calls.facts(&pod("pod-0", "10.9.0.0").reference.uid).len(), 2);
}

#[tokio::test(start_paused = true)]
async fn crash_loop_does_not_look_like_a_stolen_token() {
    for error in [CallError::TooSoon(Duration::ZERO), CallError::PushesFailed(Duration::ZERO)] {
        let port = port().await;
        port.listener.calls.record_answer(RequestKind::Call, &pod("pod-0", "10.9.0.0").reference, Some(&error));

        assert_eq!((port.env.announced("CallRefused"), port.env.announced("SecretIdDelayed")), (0, 1));
    }
}

#[tokio::test(start_paused = true)]
async fn temporary_refusal_after_a_lasting_one_waits_too() {
    let port = port().await;

    for error in [CallError::TooSoon(Duration::ZERO), CallError::Limited(None)] {
        port.listener.calls.record_answer(RequestKind::Call, &pod("pod-0", "10.9.0.0").reference, Some(&error));
        port.env.advance(60).await;
    }

    assert_eq!(port.env.with(|state| state.announcements.len()), 1);
}

#[tokio::test(start_paused = true)]
async fn many_refused_pods_get_their_events_in_turn() {
    let port = port().await;

    for expected in [200, 300, 500] {
        for number in 0..300 {
            report_through_proxy(&port, number).await;
        }
        assert_eq!(port.env.announced("ReportRefused"), expected);
        port.env.advance(45).await;
    }
}

// With strict mutual TLS, no push reaches any pod.
#[tokio::test(start_paused = true)]
async fn pod_that_has_called_is_not_unreachable() {
    for has_called in [false, true] {
        let port = port().await;
        port.env.apply(&pod("pod-0", "10.9.0.0")).await;
        if has_called {
            assert!(port.send(0, CALL).await.starts_with("HTTP/1.1 101"));
        }
        port.env.advance(30).await;

        assert_eq!(port.env.announced("InitContainerUnreachable") == 0, has_called);
        assert_eq!(notes(&port).contains("45680"), !has_called);
    }
}

#[tokio::test(start_paused = true)]
async fn push_that_a_call_has_passed_is_no_failure() {
    for has_called in [false, true] {
        let port = port().await;
        if has_called {
            assert!(port.send(0, CALL).await.starts_with("HTTP/1.1 101"));
            port.env.advance(1).await;
        }
        let of_call = port.env.announced("SecretIdRetrying");

        port.env.answers("10.9.0.0", [status(409), broken(), status(200)]);
        port.env.apply(&pod("pod-0", "10.9.0.0")).await;
        port.env.until("a delivery", |env| env.announced("SecretIdDelivered") == 1).await;

        assert_eq!(port.env.announced("SecretIdRetrying") == of_call, has_called);
    }
}
