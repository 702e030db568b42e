//! Causes in pods with the label.

use super::*;

fn label(has_init_container: bool) -> Option<Label> {
    Some(Label { role: "web".to_owned(), has_init_container, ..Label::default() })
}

/// A pod with the label and nothing else.
fn unchanged(change: impl FnOnce(&mut Case)) -> Conclusion {
    with(|case| {
        case.pod.as_mut().unwrap().role_request = None;
        case.spec.label = label(false);
        change(case);
    })
}

#[test]
fn a_labelled_pod_that_was_not_changed_is_explained() {
    let plain = unchanged(|_| ());
    assert_eq!((plain.kind(), plain.delivery_status()), ("notInjected", DeliveryStatus::Stuck));

    let advice = plain.advice(&name()).join(" ");
    for words in ["older than the policy", "check --injection -n team-a", "injection.enabled=true"] {
        assert!(advice.contains(words), "{advice}");
    }

    let long_name = with(|case| {
        case.pod.as_mut().unwrap().role_request.as_mut().unwrap().container = None;
        case.spec.label = label(false);
    });
    assert_eq!(long_name, plain);

    let invalid = unchanged(|case| case.spec.label.as_mut().unwrap().error = Some("vault-cpu is\ninvalid".to_owned()));
    says(&invalid, &["found an error"]);
    assert!(invalid.advice(&name())[0].ends_with("cpu is invalid."));
    assert_eq!(unchanged(|case| case.watched = false), Conclusion::NotWatched);
    assert_eq!(unchanged(|case| case.spec.label = label(true)), Conclusion::NotAnnotated, "the Kustomize component");
}

#[test]
fn a_value_that_was_not_replaced_is_named() {
    let variables = vec!["db/PASSWORD".to_owned()];
    let forgotten = unchanged(|case| (case.spec.label, case.spec.unreplaced) = (None, variables.clone()));
    says(&forgotten, &["vault: reference", "db/PASSWORD"]);
    assert!(forgotten.advice(&name())[0].contains("the label pod.boostport.com/vault-approle"));

    let mut served = Case { pod: Some(pod(ContainerState::Terminated(ended(0)), None)), ..case() };
    served.spec.unreplaced = variables;
    assert_eq!(served.concludes(), Conclusion::Delivered(None), "another tool may replace it");
    assert!(facts(&served.facts(), Timestamp(0)).iter().any(|fact| fact.text == "not replaced in db/PASSWORD"));

    served.spec.label = label(true);
    assert_eq!(served.concludes().kind(), "valueNotReplaced");
}

#[test]
fn a_missing_role_id_names_the_key_and_the_command() {
    let missing = |key: &str| {
        with(|case| {
            case.pod = Some(pod(ContainerState::Waiting, None));
            case.spec.config_error = Some(ConfigError::RoleId { config_map: "ids".to_owned(), key: key.to_owned() });
        })
    };
    let conclusion = missing("team-a.web");
    assert_eq!((conclusion.kind(), conclusion.delivery_status()), ("roleIdMissing", DeliveryStatus::Stuck));

    says(&conclusion, &["ConfigMap ids", "key team-a.web"]);
    let remedy = "`web: {}` below installation.applications.team-a in the file of the installation staging, and run \
                  `kubernetes-vault apply FILE --yes`.";
    assert!(conclusion.advice(&name())[0].contains(remedy));
    assert!(missing("team-ab").advice(&name())[0].contains("For team-a.NAME, add `NAME: {}`"));
}
