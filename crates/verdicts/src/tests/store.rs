//! A pod writes `~/db`, and its summary and the user name the store.

use super::selection::wanted;
use super::*;

fn in_store(container: &mut Value, mut store: Value) {
    store["name"] = json!("SECRET_STORE");
    container["env"] = json!([{"name": "SECRET_ENV", "value": "app/PASSWORD=~/db#k"}, store]);
}

#[test]
fn tilde_is_the_store_of_the_init_container() {
    let mut pod = pod(&line(&kv(2)));
    in_store(&mut pod["spec"]["initContainers"][0], json!({"value": "secret"}));

    assert_eq!(verdict(&pod, "", present(2, 2, "k")).state, Current);
    assert_eq!(verdict(&pod, "", present(3, 3, "k")).detail, "PASSWORD has version 2, and Vault has 3");
    assert_eq!(verdict(&pod, "", present(3, 3, "other")).state, Missing);
}

#[test]
fn hidden_store_needs_a_summary() {
    let selection = Selection::new(wanted("", "secret/db"), "", false);
    let answers = answers("secret/db", present(2, 2, "k"));

    for store in [json!({"valueFrom": {"secretKeyRef": {}}}), json!({"value": "$(OTHER)"}), json!({"value": ""})] {
        for (message, expected) in [(line(&kv(2)), Current), (line(&kv(1)), Outdated), (String::new(), Unknown)] {
            let mut pod = pod(&message);
            in_store(&mut pod["spec"]["initContainers"][0], store.clone());

            let found = verdicts(&pod, "", &selection, &answers, None);
            assert_eq!(found.iter().map(|verdict| verdict.state).max(), Some(expected), "{store} {message}");
        }
    }
}

#[test]
fn sidecar_with_another_store_proves_nothing() {
    let mut pod = with_sidecar(0, 101);
    in_store(&mut pod["spec"]["initContainers"][0], json!({"value": "secret"}));
    in_store(&mut pod["spec"]["initContainers"][1], json!({"value": "other"}));

    assert_eq!(parse(&pod).unwrap().hand_written.missing_in_sidecar.len(), 1);
}

#[test]
fn unlabelled_pod_may_mean_any_store() {
    let in_variable = json!({"spec": {"containers": [{"env": [{"name": "A", "value": "vault:~/shop/db#k"}]}]}});
    let in_file = json!({"metadata": {"annotations": {"pod.boostport.com/vault-secret-files": "a=~/shop/db#k"}}});

    for (path, count) in [("secret/shop/db", 1), ("team/kv/data/shop/db", 1), ("secret/", 1), ("secret/shop/web", 0)] {
        for pod in [&in_variable, &in_file] {
            let found = verdicts(pod, "", &Selection::new(wanted("", path), "", false), &Answers::default(), None);
            let paths = Vec::from_iter(found.iter().map(|verdict| verdict.path.as_deref()));

            assert_eq!(paths, [Some("~/shop/db")].repeat(count), "{path} {pod}");
        }
    }
}
