//! Values that operators combine have the effect that they expect, also through GitOps tools.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use super::ensure_refused;
use crate::helpers::helm::{EXTERNAL_CA, MONITORING, PRODUCTION, rendered, stateful_set};

testbed::cases! {
    NoServer: secured_profiles_accept_calls = calls,
    NoServer: another_mount_replaces_pki_everywhere = mount,
    NoServer: labels_of_the_ca_reach_the_configuration = ca_labels,
    NoServer: a_system_priority_class_is_not_created = system_class,
    NoServer: renamed_replicas_avoid_each_other = renamed,
    NoServer: global_values_apply_to_the_image = global,
    NoServer: the_templates_output_can_be_applied_as_a_whole = gitops,
    NoServer: both_logins_get_only_a_valid_store = store,
}

const WATCH: &str = "--set=watchNamespace=team-a";

pub(crate) fn objects(arguments: &[&str]) -> Result<Vec<Value>> {
    rendered("kubernetes-vault", &[&[WATCH], arguments].concat())
}

/// The first object of this kind.
pub(crate) fn object(kind: &str, arguments: &[&str]) -> Result<Value> {
    objects(arguments)?.into_iter().find(|object| object["kind"] == kind).with_context(|| format!("no {kind}"))
}

pub(crate) fn configuration(objects: &[Value]) -> Result<Value> {
    let file = objects.iter().find_map(|object| object["data"]["kubernetes-vault.yml"].as_str());
    Ok(serde_yaml::from_str(file.context("no configuration")?)?)
}

fn pod(arguments: &[&str]) -> Result<Value> {
    Ok(stateful_set(&[&[WATCH], arguments].concat())?["spec"]["template"]["spec"].take())
}

fn calls() -> Result<()> {
    for profile in [PRODUCTION, EXTERNAL_CA] {
        let objects = objects(&[profile])?;
        ensure!(configuration(&objects)?["calls"]["address"] == ":45680", "{profile} has no calls");
        let rules = objects.iter().find_map(|object| object["spec"]["ingress"].as_array()).context("no policy")?;
        ensure!(rules.iter().any(|rule| rule["ports"] == json!([{"port": 45680}])), "{profile}: {rules:?}");
    }

    Ok(())
}

fn mount() -> Result<()> {
    let found = configuration(&objects(&[PRODUCTION, "--set=vault.pkiMount=own"])?)?;
    for path in ["/raft/tls/vaultCertBackend", "/prometheus/tls/vaultCertBackend", "/prometheus/tls/vaultCABackends/0"]
    {
        ensure!(found.pointer(path) == Some(&json!("own")), "{path}: {found}");
    }
    Ok(())
}

fn ca_labels() -> Result<()> {
    let found = configuration(&objects(&[r#"--set-json=caConfigMap.labels={"example.com/a": "b", "c": ""}"#])?)?;
    ensure!(found["kubernetes"]["caConfigMapLabels"] == json!(["c=", "example.com/a=b"]), "{found}");
    Ok(())
}

fn system_class() -> Result<()> {
    let values = [PRODUCTION, "--set=priorityClassName=system-cluster-critical"];
    ensure!(objects(&values)?.iter().all(|object| object["kind"] != "PriorityClass"), "it is created again");
    ensure!(pod(&values)?["priorityClassName"] == "system-cluster-critical");
    Ok(())
}

fn renamed() -> Result<()> {
    let selector = json!({"matchLabels": {"app.kubernetes.io/name": "kv"}});
    for profile in [PRODUCTION, EXTERNAL_CA] {
        let pod = pod(&[profile, "--set=fullnameOverride=kv"])?;
        let term = &pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][0];
        ensure!(term["labelSelector"] == selector, "{profile}: {term}");
        ensure!(pod["topologySpreadConstraints"][0]["labelSelector"] == selector, "{profile}: {pod}");
    }

    Ok(())
}

fn global() -> Result<()> {
    let secrets = r#"--set-json=global.imagePullSecrets=["a", {"name": "b"}],imagePullSecrets=[{"name": "a"}]"#;
    for repository in ["localhost/kv/a", "registry.example:5000/kv/a", "kv/a", "mirror.example/all/kv/a"] {
        let image = format!("--set=global.imageRegistry=mirror.example/all,image.repository={repository},image.tag=v1");
        let pod = pod(&[&image, secrets])?;
        ensure!(pod["containers"][0]["image"] == "mirror.example/all/kv/a:v1", "{repository}: {pod}");
        ensure!(pod["imagePullSecrets"] == json!([{"name": "a"}, {"name": "b"}]), "{pod}");
    }

    Ok(())
}

fn gitops() -> Result<()> {
    let objects = objects(&[MONITORING, "--set=replicaCount=0"])?;
    ensure!(objects.iter().all(|object| object["kind"] != "Pod"), "the pod of `helm test` would run at once");
    ensure!(objects.iter().any(|object| object["spec"]["replicas"] == 0), "the controller is not stopped");

    // Grafana's sidecar writes the keys of all ConfigMaps into one directory.
    let dashboard = objects.iter().find_map(|object| object["data"]["kubernetes-vault.json"].as_str());
    ensure!(dashboard.is_some_and(|json| json.contains("\"panels\"")), "no dashboard has a key of its own");
    Ok(())
}

fn store() -> Result<()> {
    let logins = "--set=injection.enabled=true,injection.apiVersion=v1,serviceAccountLogin.enabled=true,\
         serviceAccountLogin.method=kubernetes,vault.addr=https://a";

    // Each login has a policy for pods, and one that applies the same rules to their templates.
    for (store, policies) in [("teams/kv-2.0/", 4), ("system", 4), ("", 0), ("null", 0)] {
        let objects = objects(&[logins, &format!("--set=installation.store={store}")])?;
        let variables = objects.iter().filter_map(|object| object["spec"]["variables"].as_array()).flatten();
        let lists = variables.filter(|one| one["name"] == "env").filter_map(|one| one["expression"].as_str());
        let found: Vec<&str> = lists.filter(|list| list.contains("SECRET_STORE")).collect();

        ensure!(found.len() == policies && found.iter().all(|list| list.contains(store)), "{store}: {found:?}");
    }

    for store in ["/a", "a//b", "$(POD_NAME)", "~", "a\n"] {
        ensure_refused(&[logins, &format!("--set=installation.store={store}")], "at '/installation/store'")?;
    }
    for store in ["a/..", "./a", "sys", "auth/token"] {
        ensure_refused(&[logins, &format!("--set=installation.store={store}")], "installation.store must be")?;
    }
    Ok(())
}
