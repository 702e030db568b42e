//! What the init container would refuse, and the limits of lint itself.

use references::line::{FILES_MAX, REFERENCES_MAX};

use super::*;
use crate::error::USES_MAX;

pub(super) fn secret_with(keys: usize, value: impl Fn(usize) -> String) -> Value {
    let data: Value = (0..keys).map(|key| (format!("K{key}"), value(key))).collect();

    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": data})
}

#[test]
fn references_of_all_places_share_the_limit() {
    let files = |count| String::from_iter((0..count).map(|key| format!("f{key}=secret/f#k{key}\n")));
    let volume = json!({"secret": {"secretName": "db"}});

    for (in_files, in_object, is_refused) in [(257, 0, true), (0, 257, true), (128, 128, true), (128, 127, false)] {
        let object = secret_with(in_object, |key| format!("vault:secret/o#k{key}"));
        let mut pod =
            labelled(with_volume(volume.clone()), &[("resolve", "secret/db"), ("secret-files", &files(in_files))]);
        pod["spec"]["template"]["spec"]["containers"][0]["env"] = json!([{"name": "A", "value": REFERENCE}]);

        let output = run(&[], stream(&[object, pod]));
        let words = format!("would refuse this pod: there are more than {REFERENCES_MAX} distinct references");
        assert_eq!((output.code, output.out.contains(&words)), (is_refused.into(), is_refused), "{}", *output.out);
    }
}

#[test]
fn files_that_overlap_are_refused() {
    let pod = labelled(with_variable("a"), &[("secret-files", "db/=secret/a\ndb/password=secret/b#k")]);

    assert_eq!(codes(&[pod]), ["refused-pod"]);
}

#[test]
fn copy_of_an_object_has_a_limit_of_files() {
    for (keys, expected) in [(FILES_MAX, &[][..]), (FILES_MAX + 1, &["refused-pod"])] {
        let object = secret_with(keys, |key| if key == 0 { REFERENCE } else { "a" }.to_owned());
        let pod = labelled(with_volume(json!({"secret": {"secretName": "db"}})), &[("resolve", "secret/db")]);

        assert_eq!(codes(&[object, pod]), expected);
    }
}

#[test]
fn lines_of_a_manual_injection_are_checked() {
    let too_many = String::from_iter((0..=REFERENCES_MAX).map(|key| format!("app/A{key}=secret/a#k{key}\n")));

    for (lines, expected) in [
        ("app/A=secret/a#k", &[][..]),
        ("app/A=$(PATH)#k", &[]),
        ("app/A=secret/a", &["malformed"]),
        (&too_many, &["refused-pod"]),
    ] {
        let mut pod = annotated(with_variable("a"), &[("init-container", "init"), ("approle", "a")]);
        pod["spec"]["template"]["spec"]["initContainers"] =
            json!([{"name": "init", "env": [{"name": "SECRET_ENV", "value": lines}]}]);

        assert_eq!(codes(&[pod]), expected, "{lines}");
    }
}

#[test]
fn too_many_pairs_are_refused_at_the_limit() {
    let keys = 5_000;
    let containers = USES_MAX / keys + 1;
    let mut pod = with_env_from("db");
    let container = pod["spec"]["template"]["spec"]["containers"][0].clone();
    pod["spec"]["template"]["spec"]["containers"] = json!(vec![container; containers]);

    let output = run(&[], stream(&[secret_with(keys, |_| REFERENCE.to_owned()), pod]));
    assert_eq!(output.code, 2);
    assert!(output.err.contains(&format!("read {} keys", keys * containers)), "{}", output.err);
}
