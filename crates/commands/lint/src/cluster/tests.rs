use std::path::Path;

use serde_json::{Value, json};

use super::snapshot::{BUILT_IN, Snapshot};
use crate::tests::{codes, documents, secret};

fn needed(snapshot: &mut Snapshot, pod: &Value) -> Option<Value> {
    let resource = BUILT_IN.iter().find(|resource| resource.kind == "Pod").unwrap();
    let item = snapshot.needed(resource, &BUILT_IN.each_ref(), &pod.to_string()).unwrap()?;

    Some(serde_json::from_str(&item).unwrap())
}

#[test]
fn admitted_pod_has_the_findings_of_its_manifest() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/subjects/injection/golden");
    let map = json!({"kind": "ConfigMap", "metadata": {"name": "web"}, "data": {"app.yaml": "a ${vault:secret/a}"}});
    let objects = [map, secret("db", &[("password", "a=${vault:secret/a#k};b")])];
    let findings = |pod: Value| codes(&[&objects[..], &[pod]].concat());

    for entry in std::fs::read_dir(golden.join("pods")).unwrap() {
        let name = entry.unwrap().file_name();
        let read =
            |directory| documents(&std::fs::read_to_string(golden.join(directory).join(&name)).unwrap()).remove(0);
        let written = read("pods");
        let admitted = read("results");

        if admitted["refused"].is_null() {
            let restored = needed(&mut Snapshot::default(), &admitted).unwrap();
            assert_eq!(restored["spec"]["initContainers"][0]["name"], written["spec"]["initContainers"][0]["name"]);
            assert_eq!(findings(restored), findings(written), "{name:?}");
        }
    }
}

#[test]
fn only_a_listed_owner_or_an_equal_pod_stands_for_a_pod() {
    let pod = |api_version: &str, name: &str, secret: &str| {
        let owner = json!({"apiVersion": api_version, "kind": "StatefulSet", "name": "db", "controller": true});
        let token = format!("kube-api-access-{name}");
        json!({"metadata": {"name": name, "ownerReferences": [owner]}, "spec": {
            "containers": [{"envFrom": [{"secretRef": {"name": secret}}], "volumeMounts": [{"name": token}]}],
            "volumes": [{"name": token}, {"name": "data", "persistentVolumeClaim": {"claimName": name}}],
        }})
    };

    let mut snapshot = Snapshot::default();
    for (api_version, name, secret, is_needed) in [
        ("apps/v1", "a", "one", false),
        ("apps.kruise.io/v1beta1", "b", "one", true),
        ("apps.kruise.io/v1beta1", "c", "one", false),
        ("apps.kruise.io/v1beta1", "d", "two", true),
    ] {
        assert_eq!(needed(&mut snapshot, &pod(api_version, name, secret)).is_some(), is_needed, "{name}");
    }
}
