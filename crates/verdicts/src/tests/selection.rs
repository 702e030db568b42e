//! A pod that a path leaves out would pass each proof.

use super::*;
use crate::SecretPath;

pub(super) fn wanted(namespace: &str, path: &str) -> Option<SecretPath> {
    Some(SecretPath { namespace: namespace.to_owned(), path: path.to_owned() })
}

fn source(text: &str) -> references::Source {
    references::parse(text).unwrap().source
}

#[test]
fn path_matches_with_and_without_data() {
    for (path, expected) in
        [("kv/a/db", true), ("kv/data/a/db", true), ("kv/a/", true), ("kv/a", false), ("kv/a/d", false)]
    {
        for own in ["kv/a/db", "kv/data/a/db?version=1"] {
            assert_eq!(
                Selection::new(wanted("", path), "", false).includes(&source(own), ""),
                expected,
                "{own} {path}"
            );
        }
    }
}

#[test]
fn path_matches_from_another_vault_namespace() {
    for (of_user, of_path, of_pod, reference, expected) in [
        ("shop", "", "", "kv/db?namespace=shop", true),
        ("shop/", "", "", "shop/kv/db", true),
        ("company/shop", "", "", "kv/db?namespace=shop", true),
        ("company/shop", "", "other", "kv/db?namespace=shop", false),
        ("shop", "", "", "kv/db?namespace=blog", false),
        ("", "shop/", "shop", "kv/db", true),
        ("", "shop/", "", "kv/db", true),
        ("", "shop/", "blog", "kv/db", false),
        ("", "", "", "kv/db?namespace=shop", false),
    ] {
        let selection = Selection::new(wanted(of_path, "kv/db"), of_user, true);
        assert_eq!(
            selection.includes(&source(reference), of_pod),
            expected,
            "{of_user} {of_path} {of_pod} {reference}"
        );
    }
}

#[test]
fn pod_of_the_parent_namespace_is_outdated() {
    let mut pod = pod(&line(&with(kv(1), "source", json!("secret/db?namespace=shop"))));
    pod["spec"]["initContainers"][0]["env"][0]["value"] = json!("app/PASSWORD=secret/db?namespace=shop#k");
    let selection = Selection::new(wanted("", "secret/db"), "shop", false);

    assert_eq!(parse(&pod).unwrap().vault_sources(&selection, Times::default()), [source("secret/db")]);
    assert_eq!(verdicts(&pod, "", &selection, &answers("secret/db", present(2, 2, "k")), None)[0].state, Outdated);
}
