//! The values that add objects to a release, or change its objects.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use support::pages::block;
use testbed::Testbed;

use super::values::{object, objects};
use super::{SECRET, ensure_refused};
use crate::helpers::clusters::file;
use crate::helpers::helm::{BINDING, ONE_NAMESPACE, done, helm};

testbed::cases! {
    NoServer: annotations_reach_only_their_own_object = annotations,
    NoServer: the_secrets_keys_can_have_other_names = secret_keys,
    ApiServer: extra_objects_come_and_go_with_the_release = extra_objects,
    NoServer: bad_extra_objects_get_one_clear_line = bad_extra_objects,
    #[pages("docs/install.md")]
    ApiServer: extra_network_rules_follow_the_charts_own = network_rules,
}

fn annotations() -> Result<()> {
    let text = "a: \"b\"\n{{ c }}";
    let values = json!({"annotations": {"a": text}, "service": {"annotations": {"b": "true"}}});
    let before = objects(&[])?;
    let mut expected = before.clone();
    for object in &mut expected {
        match object["kind"].as_str() {
            Some("StatefulSet") => object["metadata"]["annotations"] = json!({"a": text}),
            Some("Service") => object["metadata"]["annotations"] = json!({"b": "true"}),
            _ => {}
        }
    }

    let after = objects(&[&format!("--set-json={values}")])?;
    ensure!(after == expected && after != before, "{after:?}");
    ensure_refused(&["--set=service.annotations.a=true"], "at '/service/annotations/a'")
}

fn secret_keys() -> Result<()> {
    let keys = "--set-string=vault.secretKeys.addr=VAULT.url,vault.secretKeys.token=1";
    let set = object("StatefulSet", &[keys])?;
    let annotations = &set["spec"]["template"]["metadata"]["annotations"];
    ensure!(annotations["cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"] == "raft", "{annotations}");

    let notes = helm(&["install", "a", ".", "--dry-run=client", "--set=watchNamespace=a", keys])?;
    let notes = String::from_utf8(notes.stdout)?;
    let env = &set["spec"]["template"]["spec"]["containers"][0]["env"];
    for (index, name, key) in [(0, "VAULT_ADDR", "VAULT.url"), (1, "VAULT_TOKEN", "1")] {
        let source = json!({"secretKeyRef": {"name": "kubernetes-vault", "key": key}});
        ensure!(env[index] == json!({"name": name, "valueFrom": source}), "{env}");
    }

    ensure!(notes.contains("--from-literal=VAULT.url=") && notes.contains("--from-file=1=/dev/stdin"), "{notes}");
    ensure_refused(&["--set=vault.secretKeys.addr=a/b"], "at '/vault/secretKeys/addr'")?;
    ensure_refused(&["--set=vault.secretKeys.addr=token"], "name the same key")?;
    ensure_refused(&["--set=vault.secretKeys.token=own,vault.token=a"], "under the key own")
}

async fn extra_objects(bed: &Testbed) -> Result<()> {
    const NAMESPACE: &str = "--namespace=extra";

    let map = |name: &str, value: &str| {
        let metadata = json!({"name": name, "labels": {"extra": "a"}});
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": value}})
    };

    let two = format!("{}\n---\n{}\n", map("b", "2"), map("c", "3")).replace("\"3\"", r#""{{ "{{" }} .kept }}""#);
    let (first, none) = (map("a", "{{ .Release.Namespace }}"), "{{ if false }}a{{ end }}");
    let found = ["get", "configmap", NAMESPACE, "-l=extra", "-o=jsonpath={.items[*].data.a}"];
    for (entries, expected) in
        [(json!([first, two, none]), "extra 2 {{ .kept }}"), (json!({"first": first, "removed": null}), "extra")]
    {
        let values = file(bed, "extra.json", &json!({"watchNamespace": "extra", "extraObjects": entries}).to_string())?;
        done(
            bed,
            &["upgrade", "--install", "extra", ".", NAMESPACE, "--create-namespace", ONE_NAMESPACE, "-f", &values],
        )
        .await?;
        let data = bed.kubectl(&found).await?;
        ensure!(data == expected, "{entries}: {data}");
    }

    done(bed, &["uninstall", "extra", NAMESPACE]).await?;
    ensure!(bed.kubectl(&found).await?.is_empty(), "the release has left an object");
    bed.kubectl(&["delete", "namespace", "extra", "--wait=false"]).await.map(drop)
}

fn bad_extra_objects() -> Result<()> {
    const INVALID: &str = "entry a must be valid YAML with apiVersion, kind and metadata.name";

    let metadata = json!({"name": "kubernetes-vault"});
    let secret =
        |key: &str| json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, key: {"token": SECRET}});
    for (entry, words) in [
        (json!({"kind": "ConfigMap", "metadata": {"name": "a"}}), INVALID),
        (json!({"apiVersion": "v1", "kind": "ConfigMap"}), INVALID),
        (json!(format!("a: [{SECRET}")), INVALID),
        (json!("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n---\nkind: Secret\n"), INVALID),
        (json!(3), "at '/extraObjects/a'"),
        (secret("stringData"), "create this Secret without Helm"),
        (secret("data"), "create this Secret without Helm"),
    ] {
        ensure_refused(&[&format!("--set-json=extraObjects.a={entry}")], words)?;
    }

    Ok(())
}

async fn network_rules(bed: &Testbed) -> Result<()> {
    let example = &block("docs/install.md", "egress")?;
    let given: Value = serde_yaml::from_str(example)?;
    let values = format!("--values={}", file(bed, "egress.yaml", example)?);
    let ingress = "--set=networkPolicy.extraIngress[0].ports[0].port=8080";
    let team = json!({"matchLabels": {"kubernetes.io/metadata.name": "team-a"}});
    for (watch, namespaces) in [("--set=watchNamespace=team-a", team), ("--set=watchNamespace=~^team-", json!({}))] {
        // As an upgrade, so that the pod of `helm test` is among them.
        let all = objects(&[&values, ingress, watch, BINDING, "--is-upgrade"])?;
        let policies: Vec<&Value> = all.iter().filter(|object| object["kind"] == "NetworkPolicy").collect();
        let list = json_stream(policies.iter().copied());
        let list =
            file(bed, "policies.json", &list.replace(r#""namespace":"kubernetes-vault""#, r#""namespace":"default""#))?;
        bed.kubectl(&["create", "--dry-run=server", "--validate=strict", "-f", &list]).await?;

        let rules = |direction: &str| policies.iter().find_map(|policy| policy["spec"][direction].as_array());
        let ingress = rules("ingress").context("no ingress rules")?;
        ensure!(ingress.len() == 4 && ingress[3] == json!({"ports": [{"port": 8080}]}), "{ingress:?}");
        let (own, extra) = rules("egress").context("no egress rules")?.split_at(3);
        ensure!(json!(extra) == given["networkPolicy"]["extraEgress"], "{extra:?}");
        ensure!(own[0] == json!({"ports": ingress[0]["ports"], "to": ingress[0]["from"]}), "to replicas: {}", own[0]);
        ensure!(own[1] == json!({"ports": [{"port": 50000}], "to": [{"namespaceSelector": namespaces}]}), "{}", own[1]);
        ensure!(own[2] == json!({"ports": [{"port": 53, "protocol": "UDP"}, {"port": 53, "protocol": "TCP"}]}));

        let name = |kind: &str| {
            let object = all.iter().find(|object| object["kind"] == kind);
            object.map(|object| &object["metadata"]["labels"]["app.kubernetes.io/name"])
        };
        let selected = policies.iter().find_map(|policy| policy.pointer("/spec/podSelector/matchExpressions/0/values"));
        ensure!(selected == Some(&json!([name("StatefulSet"), name("Pod")])), "{selected:?}");
    }
    ensure_refused(&[ingress, "--set=networkPolicy.enabled=false"], "set networkPolicy.enabled=true")?;
    ensure_refused(&[&values, "--set=networkPolicy.extraEgress[0].from=a"], "invalid propertyName 'from'")
}
