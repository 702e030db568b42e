//! The flags for the admission policies. The suite `manifests` tests what the policies do.

use super::*;

/// The `apiVersion` and kind of each policy and binding.
fn policies(flags: &Flags) -> Vec<String> {
    let name =
        |object: &Value| format!("{} {}", object["apiVersion"].as_str().unwrap(), object["kind"].as_str().unwrap());
    let names = objects(&text(flags)).iter().map(name).collect::<Vec<_>>();
    names.iter().filter_map(|name| Some(name.strip_prefix("admissionregistration.k8s.io/")?.to_owned())).collect()
}

#[test]
fn flags_choose_the_policies() {
    let validating = ["", "Binding", "", "Binding", "Binding", "", "Binding"]
        .map(|end| format!("v1 ValidatingAdmissionPolicy{end}"));
    for (_, profile) in Profile::ALL.into_iter().filter(|(_, profile)| profile.has_base()) {
        assert_eq!(policies(&flags(profile)), [""; 0]);
        assert_eq!(policies(&Flags { validation: true, ..flags(profile) }), validating);

        for (name, injection_api_version) in [("v1", None), ("v1beta1", Some(ApiVersion::V1Beta1))] {
            let found = policies(&Flags { injection: true, injection_api_version, ..flags(profile) });
            assert_eq!(found[..2], ["", "Binding"].map(|end| format!("{name} MutatingAdmissionPolicy{end}")));
            assert_eq!(found[2..], validating);
        }
    }
}

#[test]
fn flags_without_an_effect_are_refused() {
    let production = || flags(Profile::Production);
    for (flags, remedy) in [
        (Flags { injection: true, ..flags(Profile::SampleApp) }, "--injection has no effect"),
        (Flags { validation: true, ..flags(Profile::Monitoring) }, "--validation has no effect"),
        (Flags { injection_api_version: Some(ApiVersion::V1), ..production() }, "add --injection"),
        (Flags { validation: true, images: vec!["init=a:1".to_owned()], ..production() }, "has no such image"),
    ] {
        assert!(refused(&flags).contains(remedy), "{flags:?}");
    }
}

#[test]
fn settings_become_string_literals() {
    let objects = objects(&text(&Flags {
        injection: true,
        namespace: given("vault"),
        watch_namespace: given("~^a\\d\"\\) \\|\\| '\né"),
        images: vec![format!("init=i@{DIGEST}")],
        ..flags(Profile::Production)
    }));

    let variables = object(&objects, "MutatingAdmissionPolicy").unwrap()["spec"]["variables"].as_sequence().unwrap();
    let setting =
        |name: &str| variables.iter().find(|variable| variable["name"] == name).unwrap()["expression"].clone();
    assert_eq!(setting("watched"), r#"request.namespace.matches("(?i)^a\\d\"\\) \\|\\| '\u000a\u00e9")"#);
    assert_eq!(setting("image"), format!("\"i@{DIGEST}\""));
    assert_eq!(setting("audience"), format!("\"{}\"", wire::proof::audience("vault", "kubernetes-vault")));
}
