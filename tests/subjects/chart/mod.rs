//! The Helm chart. The cases of this file need no cluster: it makes the same objects as `kubernetes-vault manifests`, and
//! rejects bad values with one clear line.

pub(crate) mod bindings;
pub(crate) mod install;
pub(crate) mod mesh;
pub(crate) mod monitoring;
pub(crate) mod objects;
pub(crate) mod safety;
pub(crate) mod upgrade;
pub(crate) mod values;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use config::reference::KEYS;
use serde_json::{Value, json};
use support::installation::controller::documents;

use crate::helpers::clusters::printed;
use crate::helpers::helm::{
    BINDING, EXTERNAL_CA, MONITORING, ONE_NAMESPACE, PRODUCTION, chart, helm, rendered, stateful_set, template,
};

testbed::cases! {
    NoServer: the_chart_makes_the_printed_objects = same_objects,
    NoServer: bad_values_get_one_clear_line = bad_values,
    NoServer: the_chart_keeps_what_kubernetes_cannot_change = unchangeable,
    NoServer: openshift_chooses_the_group_of_volumes = openshift,
    NoServer: helm_lint_accepts_the_chart = lint,
    NoServer: values_and_schema_have_equal_keys = equal_keys,
    #[pages("charts/kubernetes-vault/README.md")]
    NoServer: the_charts_readme_names_every_value = readme,
}

/// Labels that only the chart sets on its objects.
const LABELS: [&str; 5] = [
    "app.kubernetes.io/name",
    "app.kubernetes.io/instance",
    "app.kubernetes.io/version",
    "app.kubernetes.io/managed-by",
    "helm.sh/chart",
];
/// A value that no message may repeat.
pub(crate) const SECRET: &str = "hvs.CAESIJnot-a-real-token";

fn same_objects() -> Result<()> {
    let trial = "--set-string=watchNamespace=~^(default|sample-.*)$";
    let teams = "--set-string=watchNamespace=~^team-";

    let scraper = "--set=serviceMonitor.tlsSecret=kubernetes-vault-scraper";
    let plain: &[&str] = &["monitoring"];
    let secured: &[&str] = &["monitoring", "--tls-secret=kubernetes-vault-scraper"];
    let simple = "--set=networkPolicy.enabled=false,config.vault.tls.required=false,calls.enabled=false";
    let unspread = "--set-json=topologySpreadConstraints=[]";
    let class = "--set=priorityClass.create=true";
    let one = "--set=replicaCount=1";
    for (manifests, namespace, values) in [
        (vec![&["quick-start"][..]], "kubernetes-vault", vec![trial, BINDING, simple, unspread, one]),
        (vec![&["replicated"], plain], "kubernetes-vault", vec![trial, BINDING, simple, unspread, MONITORING]),
        (
            vec![&["one-namespace"]],
            "team-a",
            vec!["--set=watchNamespace=team-a,rbac.tokenReview=false", simple, unspread, one],
        ),
        (
            vec![&["production"], secured],
            "kubernetes-vault",
            vec![teams, BINDING, class, PRODUCTION, MONITORING, scraper],
        ),
        (vec![&["external-ca"]], "kubernetes-vault", vec![teams, BINDING, class, EXTERNAL_CA]),
        (
            vec![&["production", "--pki-mount=team/pki", "--token-review", "--watch-namespace=team-b"]],
            "kubernetes-vault",
            vec![PRODUCTION, class, "--set=vault.pkiMount=team/pki,watchNamespace=team-b"],
        ),
        (
            vec![&["quick-start", "--calls"]],
            "kubernetes-vault",
            vec![trial, BINDING, simple, unspread, one, "--set=calls.enabled=true"],
        ),
        (
            vec![&["replicated", "--vault-addr=https://vault.example:8200", "--secret=s", "--watch-namespace=team-b"]],
            "kubernetes-vault",
            vec![
                simple,
                unspread,
                "--set=watchNamespace=team-b,vault.addr=https://vault.example:8200,vault.existingSecret=s",
            ],
        ),
    ] {
        let mut wanted = BTreeMap::new();
        for arguments in &manifests {
            // The quick start has its own ConfigMap, so that it can run beside a StatefulSet.
            let text = printed(arguments)?.replace("kubernetes-vault-quick-start", "kubernetes-vault");
            // Helm knows the namespace.
            let text = text.replace("$POD_NAMESPACE", namespace);
            wanted.extend(documents(&text)?.into_iter().map(comparable));
        }

        wanted.retain(|name, _| !name.starts_with("Namespace "));
        let made = rendered(namespace, &[&[ONE_NAMESPACE], &values[..]].concat())?;
        let mut made: BTreeMap<String, Value> = made.into_iter().map(comparable).collect();
        // The user of a profile writes this ConfigMap.
        made.retain(|name, _| !name.ends_with("-bindings\""));
        ensure!(made.keys().eq(wanted.keys()), "{manifests:?}: {:?} instead of {:?}", made.keys(), wanted.keys());

        for (name, object) in &wanted {
            ensure!(made.get(name) == Some(object), "{manifests:?}: the chart makes {}\n\nnot {object}", made[name]);
        }
    }

    Ok(())
}

/// An object's kind and name, and the object without the differences that are allowed.
fn comparable(mut object: Value) -> (String, Value) {
    if object["kind"] == "Deployment" {
        object["kind"] = json!("StatefulSet");
    }

    if object["kind"] == "StatefulSet" && object["spec"]["replicas"] == 1 {
        // The chart has a StatefulSet with one replica, so that more can join it.
        for (path, field) in [
            ("/spec", "strategy"),
            ("/spec", "serviceName"),
            ("/spec", "podManagementPolicy"),
            ("/spec/template/spec", "affinity"),
        ] {
            remove(&mut object, path, field);
        }
    }

    for label in LABELS {
        remove(&mut object, "/metadata/labels", label);
    }

    remove(&mut object, "/spec/template/metadata/annotations", "checksum/config");
    for (path, field) in [("/metadata", "labels"), ("/spec/template/metadata", "annotations")] {
        if object.pointer(&format!("{path}/{field}")) == Some(&json!({})) {
            remove(&mut object, path, field);
        }
    }

    if let Some(file) = object.pointer_mut("/data/kubernetes-vault.yml") {
        *file = serde_yaml::from_str(file.as_str().unwrap_or_default()).unwrap_or_default();
        if file["vault"]["tls"] == json!({"required": false}) {
            remove(file, "/vault", "tls");
        }
    }

    let volumes = object.pointer_mut("/spec/template/spec/volumes").and_then(Value::as_array_mut);
    volumes.into_iter().flatten().for_each(|volume| remove(volume, "/configMap", "optional"));

    sort_by_name(&mut object);
    let metadata = &object["metadata"];
    (format!("{} {}/{}", object["kind"].as_str().unwrap_or_default(), metadata["namespace"], metadata["name"]), object)
}

fn remove(object: &mut Value, path: &str, field: &str) {
    if let Some(parent) = object.pointer_mut(path).and_then(Value::as_object_mut) {
        parent.remove(field);
    }
}

/// The order of variables, ports and volumes has no meaning.
fn sort_by_name(value: &mut Value) {
    match value {
        Value::Array(items) => {
            items.sort_by_key(|item| item["name"].as_str().unwrap_or_default().to_owned());
            items.iter_mut().for_each(sort_by_name);
        }
        Value::Object(fields) => fields.values_mut().for_each(sort_by_name),
        _ => {}
    }
}

fn bad_values() -> Result<()> {
    const AUTHENTICATED: &str = "bindings.a.approles={a},bindings.a.namespaces={a},bindings.a.authenticated=true";

    let long = "a".repeat(60);
    for (values, words) in [
        ("repicaCount=3".to_owned(), "additional properties 'repicaCount' not allowed"),
        ("replicaCount=2".to_owned(), "at '/replicaCount': value must be one of 0, 1, 3, 5"),
        (format!("fullnameOverride={long}"), "at '/fullnameOverride'"),
        ("watchNamespace=".to_owned(), "such as --set watchNamespace=default"),
        ("watchNamespace=~^$HOME".to_owned(), "use \"$\" at the end only"),
        ("watchNamespace=~^team$?".to_owned(), "use \"$\" at the end only"),
        ("vault.addr=vault:8200".to_owned(), "such as https://vault.example:8200"),
        (format!("vault.addr=https://me:{SECRET}@vault"), "such as https://vault.example:8200"),
        (format!("vault.caCert={SECRET}"), "--set-file vault.caCert=ca.crt"),
        (format!("vault.caCert=BEGIN CERTIFICATE PRIVATE KEY {SECRET}"), "--set-file vault.caCert=ca.crt"),
        (format!("vault.token={SECRET}"), "put it into the Secret kubernetes-vault, under the key token"),
        (format!("config.vault.token={SECRET}"), "put it into the Secret kubernetes-vault"),
        // The controller ignores the letter case of keys.
        (format!("config.vault.Token={SECRET}"), "put it into the Secret kubernetes-vault"),
        (format!("config.vault.token=$VAULT_TOKEN{SECRET}"), "put it into the Secret kubernetes-vault"),
        (format!("config.raft.secrets={{$RAFT_SECRET,{SECRET}}}"), "set the variable with extraEnv, from a Secret"),
        (format!("config.raft.secrets={SECRET}"), "set the variable with extraEnv, from a Secret"),
        (format!("extraEnv[0].name=RAFT_SECRET,extraEnv[0].value={SECRET}"), "use valueFrom.secretKeyRef"),
        ("replicaCount=3,config.vault.kubernetesAuth.role=a".to_owned(), "need config.raft.secrets or config.raft.tls"),
        (
            format!("{AUTHENTICATED},replicaCount=1,config.vault.kubernetesAuth.role=a"),
            "no certificate for pods; set config.raft",
        ),
        (
            format!("{AUTHENTICATED},replicaCount=1,config.vault.tokenFile=/a"),
            "no certificate for pods; set config.raft",
        ),
        ("config.bindings.enforce=false".to_owned(), "needs bindings: add one"),
        ("config.bindings.path=".to_owned(), "turns the bindings off"),
        ("vault.pkiMount=other".to_owned(), "add values/static-token.yaml"),
        ("vault.pkiMount=a/../b".to_owned(), "at '/vault/pkiMount'"),
        ("caConfigMap.labels.a=$HOME".to_owned(), "at '/caConfigMap/labels/a'"),
        ("serviceMonitor.enabled=true,config.prometheus.tls.certFile=/a".to_owned(), "tlsSecret is missing"),
        ("serviceMonitor.enabled=true,serviceMonitor.tlsSecret=a".to_owned(), "metrics are served over http;"),
        (format!("image.tag=new,image.digest=sha256:{}", "0".repeat(64)), "add --set image.digest= to use the tag"),
        (
            format!("injection.image.tag=new,injection.image.digest=sha256:{}", "0".repeat(64)),
            "add --set injection.image.digest= to use the tag",
        ),
    ] {
        ensure_refused(&["--set", &values], words)?;
    }

    let output = helm(&["template", &long, ".", "--set=watchNamespace=default"])?;
    ensure!(String::from_utf8(output.stderr)?.contains("must not be longer than 53"), "a long release name");
    Ok(())
}

/// The chart renders nothing for these arguments, and one line of the error has `words`.
pub(crate) fn ensure_refused(arguments: &[&str], words: &str) -> Result<()> {
    let output = template("kubernetes-vault", &[&["--set=watchNamespace=default"], arguments].concat())?;
    let error = String::from_utf8(output.stderr)?;
    ensure!(!output.status.success() && output.stdout.is_empty(), "{arguments:?} was accepted");
    ensure!(error.lines().filter(|line| line.contains(words)).count() == 1, "{arguments:?}: {error}");
    ensure!(!error.contains(SECRET), "{arguments:?}: the message has the secret");
    Ok(())
}

fn unchangeable() -> Result<()> {
    let arguments = ["--set=watchNamespace=default,persistence.enabled=true,podLabels.app\\.kubernetes\\.io/name=x"];
    let set = stateful_set(&arguments)?;
    let spec = &set["spec"];
    // An upgrade fails if one of these changes.
    ensure!(spec["selector"] == json!({"matchLabels": {"app.kubernetes.io/name": "kubernetes-vault"}}), "{spec}");
    ensure!(spec["serviceName"] == "kubernetes-vault" && spec["podManagementPolicy"] == "Parallel", "{spec}");

    let claim = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "raft"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    ensure!(spec["volumeClaimTemplates"] == json!([claim]), "{spec}");
    ensure!(spec["template"]["metadata"]["labels"] == spec["selector"]["matchLabels"], "{spec}");

    // An update of the chart alone restarts no replica, and neither does another number of them.
    let more = stateful_set(&[arguments[0], "--set=replicaCount=5,commonLabels.a=b"])?;
    ensure!(more["spec"]["template"]["metadata"]["annotations"] == spec["template"]["metadata"]["annotations"]);
    ensure!(more["spec"]["template"]["spec"] == spec["template"]["spec"], "{more}");

    let other = stateful_set(&[arguments[0], "--set=config.log.level=warn"])?;
    ensure!(other["spec"]["template"]["metadata"]["annotations"] != spec["template"]["metadata"]["annotations"]);

    let about: Value = serde_yaml::from_str(&std::fs::read_to_string(chart().join("Chart.yaml"))?)?;
    let version = env!("CARGO_PKG_VERSION");
    ensure!(about["version"] == version && about["appVersion"] == version, "Chart.yaml: {about}");
    Ok(())
}

fn openshift() -> Result<()> {
    let lasting = "--set=watchNamespace=default,persistence.enabled=true";
    for (arguments, group) in [
        (&[lasting][..], json!(65532)),
        (&[lasting, "--api-versions=security.openshift.io/v1"], Value::Null),
        (&["--set=watchNamespace=default"], Value::Null),
    ] {
        let pod = &stateful_set(arguments)?["spec"]["template"]["spec"];
        ensure!(pod["securityContext"]["fsGroup"] == group, "{arguments:?}: {pod}");
    }

    Ok(())
}

fn lint() -> Result<()> {
    for values in [&[][..], &["--set=watchNamespace=a"], &["--set=watchNamespace=a", PRODUCTION, MONITORING]] {
        let output = helm(&[&["lint", "--strict", "."], values].concat())?;
        ensure!(output.status.success(), "{values:?}: {}", String::from_utf8_lossy(&output.stdout));
    }
    Ok(())
}

fn equal_keys() -> Result<()> {
    let values: Value = serde_yaml::from_str(&std::fs::read_to_string(chart().join("values.yaml"))?)?;
    let schema: Value = serde_json::from_str(&std::fs::read_to_string(chart().join("values.schema.json"))?)?;
    let (mut have, mut allowed) = (BTreeSet::new(), BTreeSet::new());
    compare(&values, &schema, &schema, "", &mut have, &mut allowed);

    // Helm sets the first two in a subchart. A template rejects the third with a better message.
    for only_in_schema in [".global", ".enabled", ".vault.token"] {
        ensure!(allowed.remove(only_in_schema), "the schema has no {only_in_schema}");
    }

    // The file of `kubernetes-vault init` has these, and the chart has no default for them.
    let of_file =
        "id replaces cluster namespace sharesStore staticToken serviceAccountLogin applications teams unmanaged";
    have.extend(of_file.split(' ').map(|key| format!(".installation.{key}")));

    let different: Vec<_> = have.symmetric_difference(&allowed).collect();
    ensure!(different.is_empty(), "only in one of them: {different:?}");

    // The chart itself sets the ports, the namespaces and `raftDir`, and has values of its own for restarts.
    let own = ["kubernetes", "health", "calls", "restarts"];
    let sections = KEYS.iter().filter_map(|key| Some(key.name.split_once('.')?.0));
    let sections: BTreeSet<&str> = sections.filter(|name| !own.contains(name)).collect();
    let known = schema["properties"]["config"]["properties"].as_object().context("no sections")?;
    ensure!(known.keys().map(String::as_str).collect::<BTreeSet<_>>() == sections, "config has not {sections:?}");
    Ok(())
}

fn readme() -> Result<()> {
    let text = std::fs::read_to_string(chart().join("README.md"))?;
    let (files, rows) = text.split_once("\n## Values\n").context("the README has no section Values")?;
    let items = rows.split("\n- `").skip(1).map(|item| item.split_whitespace().collect::<Vec<_>>().join(" "));
    let items: Vec<String> = items.collect();
    let mut documented: BTreeMap<&str, &str> = items.iter().filter_map(|item| item.split_once('`')).collect();

    let values: Value = serde_yaml::from_str(&std::fs::read_to_string(chart().join("values.yaml"))?)?;
    let mut pending: Vec<(String, &Value)> =
        values.as_object().context("no values")?.iter().map(|(key, value)| (key.clone(), value)).collect();
    while let Some((name, value)) = pending.pop() {
        if let Some(row) = documented.remove(name.as_str()) {
            // Other defaults are described in words.
            if let Some((default, _)) = row.strip_prefix(" (default: `").and_then(|row| row.split_once('`')) {
                ensure!(serde_yaml::from_str::<Value>(default)? == *value, "the default of {name} is {value}");
            }
            continue;
        }

        let keys = value.as_object().filter(|keys| !keys.is_empty());
        let keys = keys.with_context(|| format!("the chart's README has no row for {name}"))?;
        pending.extend(keys.iter().map(|(key, value)| (format!("{name}.{key}"), value)));
    }

    ensure!(documented.is_empty(), "values.yaml has no {:?}", documented.keys());
    for file in std::fs::read_dir(chart().join("values"))? {
        let name = format!("`values/{}`", file?.file_name().display());
        ensure!(files.contains(&name), "the chart's README has no row for {name}");
    }

    Ok(())
}

/// Collects the keys of both, down to values with a free form.
fn compare(
    values: &Value,
    schema: &Value,
    root: &Value,
    path: &str,
    have: &mut BTreeSet<String>,
    allowed: &mut BTreeSet<String>,
) {
    let reference = schema["$ref"].as_str().and_then(|path| root.pointer(path.trim_start_matches('#')));
    let schema = reference.unwrap_or(schema);
    let (Some(keys), Some(values)) = (schema["properties"].as_object(), values.as_object()) else { return };
    // The names of bindings are free.
    if values.is_empty() || path == ".bindings" {
        return;
    }

    have.extend(values.keys().map(|key| format!("{path}.{key}")));
    allowed.extend(keys.keys().map(|key| format!("{path}.{key}")));

    for (key, value) in values {
        compare(value, &schema["properties"][key], root, &format!("{path}.{key}"), have, allowed);
    }
}
