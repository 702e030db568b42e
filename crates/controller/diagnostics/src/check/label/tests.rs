use super::*;
use Level::{Error, Ok, Warning};

const OURS: &str = "kubernetes-vault://home/kv";

fn changed(audience: &str) -> DryRun {
    DryRun::Accepted(Label { has_init_container: true, audience: Some(audience.to_owned()), ..Label::default() })
}

fn unchanged() -> DryRun {
    DryRun::Accepted(Label::default())
}

fn refused() -> DryRun {
    DryRun::Refused { policy: "home-kv-validation".to_owned(), message: "its remedy".to_owned() }
}

fn tried(valid: DryRun, misspelt: DryRun) -> Policies {
    let dry_runs = DryRuns::Done { namespace: "shop".to_owned(), valid, misspelt };
    Policies { audience: Some(OURS.to_owned()), lacks_api: false, dry_runs, pods: LabelledPods::default() }
}

/// The findings have these levels and words, in this order.
#[track_caller]
fn finds(policies: &Policies, expected: &[(Level, &str)]) {
    let findings = policies.findings();
    assert_eq!(findings.len(), expected.len(), "{findings:#?}");
    for (finding, (level, words)) in findings.iter().zip(expected) {
        assert!(finding.level == *level && format!("{finding:?}").contains(words), "{finding:#?}");
    }
}

#[test]
fn each_policy_has_a_finding() {
    finds(&tried(changed(OURS), refused()), &[(Ok, OURS), (Ok, "home-kv-validation")]);
    finds(&tried(changed(OURS), unchanged()), &[(Ok, OURS), (Warning, "injection.validation.enabled")]);
    finds(&tried(refused(), refused()), &[(Warning, "its remedy")]);
    let other = changed("kubernetes-vault://other/kv");
    finds(&tried(other, refused()), &[(Warning, "other/kv, which is another installation"), (Ok, "validating")]);
}

#[test]
fn an_installation_without_the_label_gets_no_warning() {
    let none = tried(unchanged(), unchanged());
    finds(&none, &[(Ok, "no mutating policy"), (Ok, "no validating policy")]);

    let quota = || DryRun::Failed("exceeded quota".to_owned());
    finds(&tried(quota(), quota()), &[(Ok, "exceeded quota")]);

    let foreign = || DryRun::Refused { policy: "other-kv-validation".to_owned(), message: String::new() };
    finds(&tried(foreign(), foreign()), &[(Ok, "other-kv-validation of another installation")]);

    let component = Policies { lacks_api: true, ..tried(refused(), refused()) };
    finds(&component, &[(Ok, "has no MutatingAdmissionPolicy"), (Ok, "home-kv-validation")]);

    let in_pod = Policies { dry_runs: DryRuns::NotAllowed("shop".to_owned()), ..none.clone() };
    finds(&in_pod, &[(Ok, "check --injection -n shop")]);
    finds(&Policies { dry_runs: DryRuns::NoNamespace, ..none }, &[(Ok, "check --injection -n NAMESPACE")]);
}

#[test]
fn a_pod_without_its_init_container_is_an_error() {
    let mut policies = tried(unchanged(), unchanged());
    policies.pods.unchanged = vec!["shop/a".to_owned()];
    finds(&policies, &[(Warning, "injection.enabled=true"), (Warning, "no validating"), (Error, "shop/a")]);
    policies.lacks_api = true;
    finds(&policies, &[(Warning, "Kustomize component"), (Warning, "no validating"), (Error, "shop/a")]);
}

#[test]
fn a_policy_that_was_asked_for_is_an_error() {
    let asked = |policies| Policies { audience: None, ..policies };
    finds(&asked(tried(changed(OURS), refused())), &[(Ok, OURS), (Ok, "validating")]);
    finds(&asked(tried(unchanged(), unchanged())), &[(Error, "no mutating policy"), (Ok, "no validating")]);
    let dry_runs = DryRuns::NotAllowed("shop".to_owned());
    finds(&asked(Policies { dry_runs, ..tried(unchanged(), unchanged()) }), &[(Level::Unknown, "may not create pods")]);
}
