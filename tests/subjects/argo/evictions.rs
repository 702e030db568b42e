//! The real Argo Rollouts evicts no pod, or too many. The controller says so, and its remedies work.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};
use tokio::time::timeout;

use super::rollouts::{ENABLE, GET, canary, rollout};
use super::{install, wait_for};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::cache::Cache;
use crate::rotation::{SECRET, STAY, apply, list, template, wait_for_event, with_installation};

/// The manual promises a `RestartBlocked` Event within this time.
const EVENT_LIMIT: Duration = Duration::from_secs(60);

async fn with_rollouts(bed: &Testbed, case: impl AsyncFnOnce(&Shell) -> Result<()>) -> Result<()> {
    with_installation(bed, async |shell| {
        install(shell, "argo-rollouts", "argo-rollouts.yaml").await?;
        shell.one(ENABLE).await?;
        Box::pin(case(shell)).await
    })
    .await
}

/// The pod is not ready while its colour is `wrong`, or while it has the variable BROKEN.
fn probed(name: &str) -> Value {
    let mut pod = template(name, "approle", &STAY);
    let command = ["sh", "-c", r#"test "$COLOUR" != wrong && test -z "$BROKEN""#];
    pod["spec"]["containers"][0]["readinessProbe"] =
        json!({"exec": {"command": command}, "initialDelaySeconds": 2, "periodSeconds": 1, "timeoutSeconds": 10});
    pod
}

/// Starts a release whose pods have this variable.
async fn release(shell: &Shell, names: &str, variable: &str) -> Result<()> {
    let path = "/spec/template/spec/containers/0/env/-";
    let patch = json!([{"op": "add", "path": path, "value": {"name": variable, "value": "true"}}]);
    shell.one(&format!("kubectl -n rotation patch rollout {names} --type=json -p '{patch}'")).await.map(drop)
}

async fn wait_for_phases(shell: &Shell, phases: &str) -> Result<()> {
    wait_for(shell, &format!("{GET} -o jsonpath='{{..status.phase}}'"), phases).await
}

async fn is_blocked_in_time(bed: &Testbed, name: &str, words: &str) -> Result<()> {
    let event = timeout(EVENT_LIMIT, wait_for_event(bed, name, "RestartBlocked", words)).await;
    event.with_context(|| format!("{name} has no RestartBlocked Event with {words:?}"))?
}

/// Returns the names of the Rollouts that have an Event with this reason.
async fn rollouts_with_event(shell: &Shell, reason: &str) -> Result<String> {
    let selector = format!("--field-selector reason={reason},involvedObject.kind=Rollout");
    shell.one(&format!("kubectl -n rotation get events {selector} -o jsonpath='{{..involvedObject.name}}'")).await
}

pub(super) async fn unready_release(bed: &Testbed) -> Result<()> {
    with_rollouts(bed, async |shell| {
        let blue_green = json!({"blueGreen": {"activeService": "preview"}});
        shell.one("kubectl -n rotation create service clusterip preview --tcp=80").await?;
        apply(bed, &[rollout(&probed("canary"), 2, &canary()), rollout(&probed("preview"), 2, &blue_green)]).await?;
        wait_for_phases(shell, "Healthy Healthy").await?;

        release(shell, "canary preview", "BROKEN").await?;
        wait_for(shell, &format!("{GET} -o jsonpath='{{..status.replicas}}'"), "3 4").await?;
        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        let words = "also those of a canary or preview";
        tokio::try_join!(is_blocked_in_time(bed, "canary", words), is_blocked_in_time(bed, "preview", words))?;
        let restarted = rollouts_with_event(shell, "WorkloadRestarted").await?;
        ensure!(restarted.is_empty(), "Argo Rollouts evicts nothing, but the Events say that {restarted} restart");

        let abort = json!({"status": {"abort": true}});
        let patch = "kubectl -n rotation patch rollout canary preview --subresource=status --type=merge";
        shell.one(&format!("{patch} -p '{abort}'")).await?;
        shell.one("kubernetes-vault secrets -n rotation --wait 110s").await.map(drop)
    })
    .await
}

pub(super) async fn corrected_value(bed: &Testbed) -> Result<()> {
    with_rollouts(bed, async |shell| {
        apply(bed, &[rollout(&probed("web"), 2, &canary())]).await?;
        wait_for_phases(shell, "Healthy").await?;

        shell.one(&format!("vault kv put {SECRET} colour=wrong")).await?;
        wait_for(shell, "kubectl -n rotation get pods | tr -s ' '", "1/2 Running").await?;
        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        is_blocked_in_time(bed, "web", "delete this pod").await?;

        let events = list(bed, "/api/v1/{}/events?fieldSelector=reason=RestartBlocked").await?;
        ensure!(events.len() == 1, "only the new pod must be deleted: {events:?}");
        let pod = &events[0]["involvedObject"]["name"];
        shell.one(&format!("kubectl -n rotation delete pod {pod}")).await?;
        shell.one("kubernetes-vault secrets -n rotation --wait 110s").await?;
        wait_for_phases(shell, "Healthy").await
    })
    .await
}

pub(super) async fn small_version(bed: &Testbed) -> Result<()> {
    with_rollouts(bed, async |shell| {
        let mut careful = routed("careful");
        careful[0]["spec"]["strategy"]["canary"]["maxUnavailable"] = json!(1);
        apply(bed, &[routed("budget"), careful, routed("plain")].concat()).await?;
        shell.one("kubectl -n rotation create pdb budget --selector=app=budget --max-unavailable=1").await?;
        wait_for_phases(shell, "Healthy Healthy Healthy").await?;

        release(shell, "budget careful plain", "SECOND").await?;
        wait_for_phases(shell, "Paused Paused Paused").await?;
        wait_for(shell, &format!("{GET} -o jsonpath='{{..status.replicas}}'"), "8 8 8").await?;

        let cache = Cache::start(bed).await?;
        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        wait_for_event(bed, "plain", "RestartMayDropRequests", "maxUnavailable: 1").await?;
        wait_for_restarts_without_a_gap(bed, &cache).await?;

        let warned = rollouts_with_event(shell, "RestartMayDropRequests").await?;
        ensure!(warned == "budget plain", "{warned}");
        Ok(())
    })
    .await
}

/// Returns a Rollout that pauses with six canary pods and two stable ones, and the objects that route to them.
fn routed(name: &str) -> Vec<Value> {
    let stable = format!("{name}-stable");
    let new = format!("{name}-canary");
    let strategy = json!({"canary": {
        "stableService": stable,
        "canaryService": new,
        "dynamicStableScale": true,
        "trafficRouting": {"nginx": {"stableIngress": name}},
        "steps": [{"setWeight": 75}, {"pause": {}}],
    }});
    let mut objects = vec![rollout(&probed(name), 8, &strategy)];

    for service in [&stable, &new] {
        let spec = json!({"selector": {"app": name}, "ports": [{"port": 80}]});
        objects.push(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": service}, "spec": spec}));
    }

    let backend = json!({"service": {"name": stable, "port": {"number": 80}}});
    let spec = json!({"rules": [{"http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}]});
    let metadata = json!({"name": name});
    objects.push(json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}));
    objects
}

/// With either remedy, the stable version must always have a pod.
async fn wait_for_restarts_without_a_gap(bed: &Testbed, cache: &Cache) -> Result<()> {
    // Argo Rollouts may wait 30 s after each eviction that a budget refuses.
    poll_until("end of the restarts", LIMIT * 3, || async {
        for service in ["budget-stable", "careful-stable"] {
            ensure!(!cache.endpoints(service).is_empty(), "{service} has no pod");
        }

        for rollout in list(bed, "/apis/argoproj.io/v1alpha1/{}/rollouts").await? {
            let restart_at = &rollout["spec"]["restartAt"];
            if restart_at.is_null() || *restart_at != rollout["status"]["restartedAt"] {
                return Ok(None);
            }
        }
        Ok(Some(()))
    })
    .await
}
