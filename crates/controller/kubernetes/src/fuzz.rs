//! The fuzz target for a pod's annotations.

use std::collections::BTreeMap;

use crate::annotations::{Annotations, MAX_NAME_BYTES};
use domain::pod::{CONTAINER_ANNOTATION, LOGIN_ANNOTATION, ROLE_ANNOTATION};

/// The reference reads all annotations into a map.
#[test]
fn annotations() {
    let seeds = [
        r#"{"pod.boostport.com/vault-approle":"web","pod.boostport.com\/vault-init-container":"install","a":"b"}"#,
        r#"{"pod.boostport.com/vault-aprole":"web","Vault-Init-Container":"é","pod.boostport.com/vault-login-container":"a"}"#,
    ];
    fuzzing::bytes(&seeds, |json| {
        let ours = serde_json::from_slice::<Annotations>(json);
        let all: BTreeMap<String, String> = serde_json::from_slice(json).ok()?;
        let Annotations { role, container, login_container, misspelt, .. } = ours.unwrap();
        assert_eq!(role.as_deref(), all.get(ROLE_ANNOTATION).map(String::as_str));
        assert_eq!(container.as_deref(), all.get(CONTAINER_ANNOTATION).map(String::as_str));
        assert_eq!(login_container.as_deref(), all.get(LOGIN_ANNOTATION).map(String::as_str));

        for name in misspelt.into_iter().flat_map(|names| [names.role, names.container]).flatten() {
            assert!(all.contains_key(&*name) && name.len() <= MAX_NAME_BYTES);
            assert!(![ROLE_ANNOTATION, CONTAINER_ANNOTATION].contains(&&*name));
        }

        Some(())
    });
}
