//! Causes in the pod's secrets.

use super::*;

const DENIED: &str = "attempt=0a\nsecret: Vault denies secret/a#b. Add a rule for secret/data/a.";

fn failure(code: i32, message: &str) -> Termination {
    Termination { message: Some(message.into()), ..ended(code) }
}

fn after(end: Termination) -> Conclusion {
    of(|found| *found = pod(ContainerState::Terminated(end), None))
}

#[test]
fn a_failed_secret_has_its_cause_and_remedy() {
    let failed = after(failure(10, DENIED));
    assert_eq!((failed.kind(), failed.delivery_status()), ("secretFailed", DeliveryStatus::Stuck));

    says(&failed, &["got its token", "exited with 10: Vault denies secret/a#b."]);
    let advice = failed.advice(&name());
    assert_eq!(advice[0], "Add a rule for secret/data/a.");
    assert!(advice[1].contains("kubectl -n team-a logs web -c install"), "{advice:?}");

    let whole = with(|case| {
        case.pod = Some(pod(ContainerState::Terminated(failure(10, &DENIED[..20])), None));
        case.spec.init_message = Some(DENIED.to_owned());
    });
    assert_eq!(whole, failed, "the watch cuts the message");
}

#[test]
fn a_failed_secret_is_named_until_the_next_delivery() {
    let (end, failed) = (failure(10, DENIED), after(failure(10, DENIED)));
    assert_eq!(of(|found| *found = pod(ContainerState::Waiting, Some(end.clone()))), failed);

    let terminated = ContainerState::Terminated(end.clone());
    assert_eq!(of(|found| *found = Pod { phase: Phase::Failed, ..pod(terminated, None) }), failed);

    let again = |work| with(|case| (case.pod, case.work) = (Some(pod(running(), Some(end.clone()))), Some(work)));
    assert_eq!(again(Work { crashes: 2, ..work() }), failed);
    assert_eq!(again(Work { limit: Some(Limit::Pod), ..work() }), failed);
    assert_eq!(again(Work { in_progress: true, ..work() }), Conclusion::Delivering);
}

#[test]
fn a_refused_reference_has_its_annotation() {
    let refused = after(failure(2, "reference: The pod reads it from secret/a, key b. Add the annotation `c: d`."));
    assert_eq!((refused.kind(), refused.delivery_status()), ("referenceNotResolved", DeliveryStatus::Stuck));
    says(&refused, &["cannot be resolved: The pod reads it from secret/a, key b."]);
    assert_eq!(refused.advice(&name())[0], "Add the annotation `c: d`.");
    assert_eq!(after(failure(2, "configuration: Invalid SECRET_ENV")), Conclusion::InitFailed(2));
}

#[test]
fn any_failure_with_an_attempt_follows_a_push() {
    says(&after(failure(4, "attempt=0a\ndirectory: the volume is full")), &["got its token", "4: the volume is full."]);
    says(&after(failure(143, "attempt=0a")), &["got its token", "143: it was stopped."]);
    says(&after(ended(10)), &["got its token", "exited with 10."]);
    assert_eq!(after(failure(4, "directory: the volume is full")), Conclusion::InitFailed(4));
}

#[test]
fn a_termination_message_cannot_control_the_terminal() {
    let failed = after(failure(10, "attempt=0a\nsecret: a\u{1b}[2J\r\nb. c\u{7}\nd"));
    says(&failed, &["10: a [2J b."]);
    assert_eq!(failed.advice(&name())[0], "c d");
}

#[test]
fn a_running_init_container_reads_its_secrets() {
    let reading = |state, work| {
        with(|case| {
            (case.ledger, case.work) = (vec![entry(state, state == ACCEPTED)], Some(work));
            case.spec.reads_secrets = true;
        })
    };
    let accepted = reading(ACCEPTED, Work { stage: Some(Stage::Settled), ..work() });
    assert_eq!((accepted.kind(), accepted.delivery_status()), ("readingSecrets", DeliveryStatus::OnItsWay));

    says(&accepted, &["attempt 0a", "is reading its secrets"]);
    let silent = || Work { dial_failures: 3, ..work() };
    says(&reading(AttemptState::Unknown, silent()), &["probably has its token"]);
    assert_eq!(reading(AttemptState::Claimed, silent()), Conclusion::Unreachable(None));
}

#[test]
fn a_missing_variable_names_its_container() {
    let waiting = with(|case| {
        case.pod = Some(pod(ContainerState::Terminated(ended(0)), None));
        let (container, message) = ("db".to_owned(), "couldn't parse env file".to_owned());
        case.spec.config_error = Some(ConfigError::FileKeyRef { container, message });
    });
    assert_eq!((waiting.kind(), waiting.delivery_status()), ("variableMissing", DeliveryStatus::Stuck));

    says(&waiting, &["container db", "couldn't parse env file"]);
    assert!(waiting.advice(&name())[1].contains("db.env"));
}
