//! The controller sets `spec.restartAt`, and the real Argo Rollouts replaces the pods.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::{Testbed, poll_until};

use super::{install, wait_for};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::cache::Cache;
use crate::rotation::database::{Answers, SHORTEST_MAX_TTL, TTL, application, call_forever, kill_leader};
use crate::rotation::{SECRET, apply, list, readiness, template, wait_for_event, with_installation, workload};

/// The cases follow the remedies for pods that cannot restart in place.
pub(super) const ENABLE: &str = "helm upgrade kubernetes-vault $chart -n kubernetes-vault --reuse-values --wait \
    --set restarts.rollouts=true,restarts.inPlace=false";
pub(super) const GET: &str = "kubectl -n rotation get rollouts";

pub(super) fn rollout(template: &Value, replicas: usize, strategy: &Value) -> Value {
    let mut object = workload("Rollout", template, json!({"replicas": replicas, "strategy": strategy}));
    object["apiVersion"] = json!("argoproj.io/v1alpha1");
    object
}

/// A new revision stops at this pause.
pub(super) fn canary() -> Value {
    json!({"canary": {"steps": [{"setWeight": 50}, {"pause": {}}]}})
}

pub(super) async fn no_call_fails(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", TTL, SHORTEST_MAX_TTL).await?;

    let result = with_installation(bed, async |shell| {
        install(shell, "argo-rollouts", "argo-rollouts.yaml").await?;
        shell.one(ENABLE).await?;

        let cache = Cache::start(bed).await?;
        let (mut template, service) = application("web", "approle", &postgres)?;
        template["metadata"]["annotations"]["pod.boostport.com/vault-readiness"] = json!("true");
        apply(bed, &[rollout(&template, 3, &canary()), service]).await?;
        wait_for(shell, &format!("{GET} web -o jsonpath='{{.status.phase}}'"), "Healthy").await?;

        let answers = Answers::default();
        let mut restart_at = Value::Null;
        let two_rotations = async {
            wait_for_restart(bed, &cache, &mut restart_at).await?;
            wait_for_restart(bed, &cache, &mut restart_at).await
        };

        tokio::select! {
            rotated = two_rotations => rotated?,
            failed = call_forever(&cache, "web", &answers) => failed?,
        }

        shell.one("vault lease revoke -sync -prefix database/creds/app").await?;
        wait_for_restart(bed, &cache, &mut restart_at).await?;
        wait_for(shell, "kubernetes-vault secrets -n rotation | xargs", "Rollout/web 3/3 current").await?;
        ensure!(list(bed, "/apis/apps/v1/{}/replicasets").await?.len() == 1, "a restart has made a revision");
        Ok(())
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

/// Returns when a restart after that of `restart_at` has ended, and stores its time there.
async fn wait_for_restart(bed: &Testbed, cache: &Cache, restart_at: &mut Value) -> Result<()> {
    let limit = Duration::from_secs(2 * SHORTEST_MAX_TTL) + LIMIT;
    *restart_at = poll_until(&format!("restart after {restart_at}"), limit, || async {
        if cache.endpoints("web").len() < 3 {
            return Ok(None);
        }

        let rollout = &list(bed, "/apis/argoproj.io/v1alpha1/{}/rollouts").await?[0];
        let latest = &rollout["spec"]["restartAt"];
        let has_ended = *latest == rollout["status"]["restartedAt"];
        let is_healthy = rollout["status"]["phase"] == "Healthy";
        Ok((*latest != *restart_at && has_ended && is_healthy).then(|| latest.clone()))
    })
    .await?;

    Ok(())
}

pub(super) async fn readiness(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;

    let result = with_installation(bed, async |shell| {
        install(shell, "argo-rollouts", "argo-rollouts.yaml").await?;
        apply(bed, &[rollout(&readiness::with_credentials("web"), 2, &canary())]).await?;
        readiness::wait_for_ready_pods(bed, "web", 2).await?;

        readiness::revoke(shell).await?;
        readiness::wait_for_ready_pods(bed, "web", 0).await?;

        shell.one(ENABLE).await?;
        wait_for_event(bed, "web", "WorkloadRestarted", "Rollout web").await?;
        shell.one("kubernetes-vault secrets -n rotation --wait 110s").await.map(drop)
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

pub(super) async fn in_each_state(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        install(shell, "argo-rollouts", "argo-rollouts.yaml").await?;
        create_rollouts(bed, shell).await?;
        let states = format!("{GET} aborted blue canary named -o jsonpath='{{..status.phase}} {{..currentStepIndex}}'");
        wait_for(shell, &states, "Degraded Healthy Paused Healthy").await?;
        let before = shell.one(&states).await?;
        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        wait_for_event(bed, "blue", "RestartBlocked", "restarts.rollouts=true").await?;
        shell.one(ENABLE).await?;
        for (name, words) in [
            ("single", "a single pod"),
            ("paused", "spec.paused"),
            ("silent", "workloadRef"),
            ("unready", "too few ready"),
        ] {
            wait_for_event(bed, name, "RestartBlocked", words).await?;
        }
        shell.one("kubernetes-vault secrets -n rotation -l 'app in (aborted,blue,canary,named)' --wait 100s").await?;
        wait_for(shell, &states, &before).await?;

        // The budget holds this restart up while another replica becomes the leader.
        wait_for_event(bed, "budget", "WorkloadRestarted", "Rollout budget").await?;
        kill_leader(bed, shell).await?;
        wait_for(shell, "kubernetes-vault secrets -n rotation | xargs", "Rollout/budget 2/2 outdated").await?;
        shell.one("kubectl -n rotation delete pdb budget").await?;
        shell.one("kubernetes-vault secrets -n rotation -l app=budget --wait 100s").await?;
        let events =
            "kubectl -n rotation get events --field-selector reason=WorkloadRestarted,involvedObject.kind=Rollout";
        let restarted = shell.one(&format!("{events} -o jsonpath='{{..involvedObject.name}}{{..series}}'")).await?;
        ensure!(restarted == "aborted blue budget canary named", "{restarted}");
        Ok(())
    })
    .await
}

async fn create_rollouts(bed: &Testbed, shell: &Shell) -> Result<()> {
    let pod = |name| template(name, "approle", &["sleep", "3600"]);
    let mut objects =
        Vec::from(["aborted", "budget", "canary", "paused"].map(|name| rollout(&pod(name), 2, &canary())));
    objects.push(rollout(&pod("single"), 1, &canary()));
    objects.push(rollout(&pod("blue"), 2, &json!({"blueGreen": {"activeService": "blue"}})));

    let mut unready = pod("unready");
    unready["spec"]["containers"][0]["readinessProbe"] = json!({"tcpSocket": {"port": 1}});
    objects.push(rollout(&unready, 2, &canary()));

    for (name, annotations) in
        [("named", json!({"pod.boostport.com/vault-on-change": "restart"})), ("silent", json!({}))]
    {
        let mut object = rollout(&pod(name), 2, &canary());
        objects.push(workload("Deployment", &object["spec"]["template"].take(), json!({"replicas": 0})));
        object["spec"]["workloadRef"] = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": name});
        object["metadata"]["annotations"] = annotations;
        objects.push(object);
    }

    shell.one("kubectl -n rotation create service clusterip blue --tcp=80").await?;
    shell.one("kubectl -n rotation create pdb budget --selector=app=budget --min-available=2").await?;
    apply(bed, &objects).await?;
    wait_for(shell, &format!("{GET} -o jsonpath='{{..status.phase}}'"), &"Healthy ".repeat(8)).await?;

    let patch = async |names, change: Value| {
        shell.one(&format!("kubectl -n rotation patch rollout {names} --type=merge -p '{change}'")).await
    };
    patch("paused", json!({"spec": {"paused": true}})).await?;
    patch("aborted canary", json!({"spec": {"template": {"metadata": {"labels": {"version": "2"}}}}})).await?;
    wait_for(shell, &format!("{GET} aborted -o jsonpath='{{.status.phase}}'"), "Paused").await?;
    patch("aborted --subresource=status", json!({"status": {"abort": true}})).await.map(drop)
}
