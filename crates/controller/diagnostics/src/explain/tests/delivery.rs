//! Causes in the leader's queue and in the push.

use super::*;

#[test]
fn constants_in_place_of_the_pods_own_name_are_named() {
    says(&Conclusion::WrongPod, &["POD_NAME", "POD_NAMESPACE", "POD_UID"]);
    let advice = Conclusion::WrongPod.advice(&name()).join(" ");
    assert!(advice.contains("fieldRef"), "{advice}");
}

#[test]
fn a_limit_is_explained() {
    for (limit, word) in [(Limit::Namespace, "limits.perNamespacePerSecond"), (Limit::InFlight, "limits.inFlight")] {
        let conclusion = with(|case| case.work.as_mut().unwrap().limit = Some(limit));
        says(&conclusion, &["waits for its turn", word]);
        assert!(conclusion.advice(&name())[0].contains("limits section"));
    }
}

#[test]
fn a_failed_delivery_is_explained() {
    let after = |what: Announcement| with(|case| case.last_event = Some(what));
    says(&after(Announcement::TokenUsedByAnother("0a".into())), &["did not know the wrapping token of attempt 0a"]);
    says(&after(Announcement::LedgerFull), &["ledger is full"]);

    let retrying = after(Announcement::Retrying("it answered 503: Vault is down; it says so.".into()));
    says(&retrying, &["the last push failed", "it answered 503: Vault is down; it says so."]);

    let advised =
        after(Announcement::Retrying(Problem::new("it answered 503: cannot resolve vault", "correct the name")));
    assert_eq!(advised.advice(&name())[0], "Correct the name.");

    says(&with(|case| case.work.as_mut().unwrap().attempt_failures = 2), &["the last push failed"]);
    let silent = |change: fn(&mut Case)| {
        with(|case| {
            case.last_event = Some(Announcement::Unreachable("connection refused".to_owned()));
            case.work.as_mut().unwrap().dial_failures = 12;
            change(case);
        })
    };

    says(&silent(|_| ()), &["does not answer on port 50000", "connection refused"]);
    says(&silent(|case| case.last_event = None), &["does not answer on port 50000."]);

    let clash = silent(|case| case.pod.as_mut().unwrap().host_network = true);
    says(&clash, &["port 50000 of its node"]);

    let stale = with(|case| case.last_event = Some(Announcement::Unreachable("connection refused".to_owned())));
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
        case.last_event = Some(Announcement::PushRefused("it answered 412: Vault does not know VAULT_ROLE_ID.".into()));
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
        case.last_event = Some(Announcement::DeliveredEarlier);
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

    says(&still, &["attempt 0a", "not exited yet"]);

    let again = with(|case| {
        case.ledger = vec![entry(ACCEPTED, true)];
        case.last_event = Some(Announcement::Reopened);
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
