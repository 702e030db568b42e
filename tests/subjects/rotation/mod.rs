//! `vault-on-change` with the chart, the real controller manager and a real PostgreSQL server.

pub(crate) mod cache;
pub(crate) mod containers;
mod crowd;
pub(crate) mod database;
mod guard;
mod one_change;
pub(crate) mod readiness;
mod rollouts;
mod warnings;
mod workloads;

use anyhow::Result;
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::remove_release;
use crate::helpers::shell::Shell;

testbed::cases! {
    #[short] Cluster: rotation_brings_a_change_to_the_application = one_change::arrives,
    // It has 35 s to replace three pods before their credentials expire.
    #[gate] #[alone] Cluster: rotation_fails_no_call_to_the_database = database::no_call_fails,
    #[slow] Cluster: rotation_restarts_each_kind_or_says_why_not = workloads::kinds,
    #[slow] Cluster: rotation_makes_pods_unready_while_it_is_off = readiness::follows_restarts,
    #[slow] Cluster: rotation_limits_a_secret_that_keeps_changing = workloads::keeps_changing,
    #[slow] Cluster: rotation_restarts_containers_in_place = containers::recover,
    #[slow] #[alone] Cluster: rotation_restarts_many_once_while_the_leader_is_killed = crowd::restart_once,
    #[slow] Cluster: rotation_recovers_from_a_wrong_value = crowd::recover,
    #[slow] Cluster: pods_with_doubtful_values_get_events = warnings::events,
    #[slow] ApiServer: rotation_model_has_the_real_rollouts = rollouts::are_as_in_the_model,
    ApiServer: rotation_may_change_only_the_timestamp = guard::holds,
    #[gate] ApiServer: rotation_may_change_only_restart_at = guard::holds_for_rollouts,
}

pub(crate) const NAMESPACE: &str = "rotation";
pub(crate) const SECRET: &str = "secret/rotation/default";
pub(crate) const STAY: [&str; 3] = ["sh", "-c", "trap exit TERM; sleep 3600 & wait"];

/// Runs `case` with the recipe, restarts, both logins and the AppRole `rotation.default`.
pub(crate) async fn with_installation(bed: &Testbed, case: impl AsyncFnOnce(&Shell) -> Result<()>) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    let result = async {
        shell.one(INSTALL).await?;
        Box::pin(case(&shell)).await
    };
    let result = result.await;

    bed.kubectl(&["delete", "namespace", NAMESPACE, "--ignore-not-found"]).await?;
    result.and(remove_release(bed).await)
}

const INSTALL: &str = r#"chart=charts/kubernetes-vault &&
    kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file values.yaml --yes --service-account-login &&
    echo 'restarts: {interval: 5s}' | add-values values.yaml &&
    helm install kubernetes-vault $chart -n kubernetes-vault --create-namespace --values values.yaml &&
    kubectl create namespace rotation &&
    add-application values.yaml rotation default database/creds/app &&
    vault kv put secret/rotation/default colour=red &&
    kubectl -n kubernetes-vault rollout status statefulset/kubernetes-vault"#;

/// A pod template with the variable COLOUR. `login` is `approle` or `role`.
pub(crate) fn template(name: &str, login: &str, command: &[&str]) -> Value {
    let role = if login == "role" { "applications" } else { "rotation.default" };
    let env = json!([{"name": "COLOUR", "value": format!("vault:{SECRET}#colour")}]);
    json!({
        "metadata": {
            "labels": {"app": name, format!("pod.boostport.com/vault-{login}"): role},
            "annotations": {"pod.boostport.com/vault-on-change": "restart", "pod.boostport.com/vault-refresh-interval": "2s"},
        },
        "spec": {"containers": [{"name": "app", "image": "busybox", "command": command, "env": env}]},
    })
}

/// `spec` gets the selector and the template.
pub(crate) fn workload(kind: &str, template: &Value, mut spec: Value) -> Value {
    let name = &template["metadata"]["labels"]["app"];
    spec["selector"] = json!({"matchLabels": {"app": name}});
    spec["template"] = template.clone();
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

/// Some workloads have a fault, as if they were older than the policy that refuses it.
pub(crate) async fn apply(bed: &Testbed, objects: &[Value]) -> Result<()> {
    let mut objects = objects.to_vec();
    for workload in objects.iter_mut().filter(|object| object["spec"]["template"].is_object()) {
        workload["metadata"]["annotations"]["pod.boostport.com/vault-unresolved-references"] = json!("ignore");
    }

    bed.kubectl(&["-n", NAMESPACE, "apply", "-f", &file(bed, "rotation.json", &json_stream(&objects))?]).await.map(drop)
}

/// `path`: of a collection, with `{}` for the namespace.
pub(crate) async fn list(bed: &Testbed, path: &str) -> Result<Vec<Value>> {
    let request = http::Request::get(path.replace("{}", &format!("namespaces/{NAMESPACE}"))).body(Vec::new())?;
    let mut list: Value = bed.client().request(request).await?;
    Ok(serde_json::from_value(list["items"].take())?)
}

/// Waits for an Event of a pod whose name starts with `pod`.
pub(crate) async fn wait_for_event(bed: &Testbed, pod: &str, reason: &str, words: &str) -> Result<()> {
    poll_until(&format!("{reason} with {words:?} for {pod}"), LIMIT, || async {
        let events = list(bed, &format!("/api/v1/{{}}/events?fieldSelector=reason={reason}")).await?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let is_wanted = |event: &Value| {
            text(&event["involvedObject"]["name"]).starts_with(pod) && text(&event["message"]).contains(words)
        };
        Ok(events.iter().any(is_wanted).then_some(()))
    })
    .await
}
