//! Which workloads are restarted, and what the others and a failing `keep` are told.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{NAMESPACE, SECRET, apply, list, template, wait_for_event, with_installation, workload};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;

const COMMAND: [&str; 3] = ["sh", "-c", "trap exit TERM; echo $COLOUR; sleep 600 & wait"];
const COMMAND_IN_REPLICA: &str = "kubectl -n kubernetes-vault exec kubernetes-vault-0 -- kubernetes-vault";
const GUARD: &str = "validatingadmissionpolicybinding kubernetes-vault-kubernetes-vault-restarts";
const WITHOUT_INTERVAL: &str = "helm upgrade kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --wait \
                                --values values.yaml --set restarts.interval=";
/// It allows no new label on any workload, and no restart of one.
const OTHER_POLICY: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: other}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [daemonsets, deployments, statefulsets]}]
  validations:
    - expression: "!has(object.metadata.labels) || request.namespace != 'rotation'"
    - expression: "object.metadata.name != 'frozen' || object.spec.template == oldObject.spec.template"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: other}
spec: {policyName: other, validationActions: [Deny]}"#;

pub(super) async fn kinds(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        apply(bed, &objects()).await?;
        shell.one(&format!("kubectl apply -f - <<'END'\n{OTHER_POLICY}\nEND")).await?;
        for name in ["set", "daemon", "frozen", "recreate", "on-delete", "bare", "job"] {
            wait_for_colour(bed, name, "red").await?;
        }
        failure_is_visible(bed, shell).await?;

        shell.one(&format!("kubectl get {GUARD} -o yaml | grep -v 'resourceVersion\\|uid:' > guard.yaml")).await?;
        shell.one(&format!("kubectl delete {GUARD} && vault kv put {SECRET} colour=green")).await?;
        wait_for_event(bed, "set", "RestartBlocked", "admission policy").await?;
        shell.one("kubectl create -f guard.yaml").await?;

        for name in ["set", "daemon"] {
            wait_for_colour(bed, name, "green").await?;
            wait_for_event(bed, name, "WorkloadRestarted", name).await?;
        }

        for (name, words) in [
            ("frozen", "Policy 'other'"),
            ("recreate", "Recreate"),
            ("on-delete", "OnDelete"),
            ("bare", "no Deployment"),
            ("job", "Job"),
        ] {
            wait_for_event(bed, name, "RestartBlocked", words).await?;
            wait_for_colour(bed, name, "red").await?;
        }

        for workload in ["statefulset/set", "daemonset/daemon"] {
            let events = format!("kubectl -n {NAMESPACE} events --for={workload} | grep WorkloadRestarted");
            poll_until(&events, LIMIT, || async { Ok(shell.one(&events).await.ok()) }).await?;
        }

        let generations =
            format!("kubectl -n {NAMESPACE} get statefulset/set daemonset/daemon -o jsonpath='{{..generation}}'");
        let generations = shell.one(&generations).await?;
        ensure!(generations == "2 2", "one change has led to the generations {generations}");

        shell.one("kubectl delete validatingadmissionpolicy/other validatingadmissionpolicybinding/other").await?;
        shell.one(&format!("{COMMAND_IN_REPLICA} check | grep 'RBAC allows restarting'")).await.map(drop)
    })
    .await
}

/// The secret changes each second. `KV_ROTATION_SECONDS` sets for how long.
pub(super) async fn keeps_changing(bed: &Testbed) -> Result<()> {
    let seconds: u64 = std::env::var("KV_ROTATION_SECONDS").map_or(Ok(30), |text| text.parse())?;

    with_installation(bed, async |shell| {
        shell.one(WITHOUT_INTERVAL).await?;
        let template = template("web", "approle", &COMMAND);
        apply(bed, &[workload("Deployment", &template, json!({"replicas": 2}))]).await?;
        wait_for_colour(bed, "web", "red").await?;

        let start = Instant::now();
        let mut ticks = tokio::time::interval(Duration::from_secs(1));
        for number in 1..=seconds {
            ticks.tick().await;
            shell.one(&format!("vault kv put {SECRET} colour={number}")).await?;
        }

        // The last restart may have to wait for a minute, which is most of the limit.
        let last = seconds.to_string();
        wait_for_colour_within(bed, "web", &last, LIMIT * 2).await?;

        let deployments = list(bed, "/apis/apps/v1/{}/deployments").await?;
        let restarts = deployments[0]["metadata"]["generation"].as_u64().context("no generation")? - 1;
        let minutes = start.elapsed().as_secs().div_ceil(60);
        println!("{seconds} changes have caused {restarts} restarts within {minutes} minutes");

        ensure!((3..=5 + minutes).contains(&restarts), "{restarts} restarts within {minutes} minutes");
        Ok(())
    })
    .await
}

fn objects() -> Vec<Value> {
    let of = |name| template(name, "approle", &COMMAND);
    let (mut bare, mut job) = (template("bare", "role", &COMMAND), of("job"));
    bare["metadata"]["name"] = json!("bare");
    job["spec"]["restartPolicy"] = json!("Never");

    vec![
        workload("StatefulSet", &of("set"), json!({"replicas": 2})),
        workload("Deployment", &of("frozen"), json!({})),
        workload("DaemonSet", &of("daemon"), json!({})),
        workload("Deployment", &of("recreate"), json!({"strategy": {"type": "Recreate"}})),
        workload("StatefulSet", &of("on-delete"), json!({"updateStrategy": {"type": "OnDelete"}})),
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": bare["metadata"], "spec": bare["spec"]}),
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"}, "spec": {"template": job}}),
    ]
}

/// Until all pods of the workload have started with this value.
async fn wait_for_colour(bed: &Testbed, name: &str, colour: &str) -> Result<()> {
    wait_for_colour_within(bed, name, colour, LIMIT).await
}

async fn wait_for_colour_within(bed: &Testbed, name: &str, colour: &str, limit: Duration) -> Result<()> {
    poll_until(&format!("{colour} in {name}"), limit, || async {
        let pods = list(bed, &format!("/api/v1/{{}}/pods?labelSelector=app={name}")).await?;
        // The new pod of a StatefulSet has the old name, perhaps on another node.
        let has_colour = |pod: &Value| {
            let name = pod["metadata"]["name"].as_str().unwrap_or_default();
            bed.nodes().iter().any(|node| node.logs(NAMESPACE, name, "app").is_ok_and(|log| log.trim() == colour))
        };
        Ok((!pods.is_empty() && pods.iter().all(has_colour)).then_some(()))
    })
    .await
}

async fn failure_is_visible(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell.one(&format!("vault kv delete {SECRET}")).await?;

    for pod in ["set-0", "bare"] {
        wait_for_event(bed, pod, "SecretRefreshFailed", "has none at its path").await?;

        let explained = shell.one(&format!("{COMMAND_IN_REPLICA} explain pod {NAMESPACE}/{pod} || true")).await?;
        ensure!(explained.contains("fails: Vault refuses a secret"), "{explained}");
    }

    shell.one(&format!("vault kv undelete -versions=1 {SECRET}")).await?;
    wait_for_event(bed, "set", "SecretRefreshRecovered", "").await
}
