//! The sidecar cannot put a new value into a variable, so a new pod would not start. Another secret changes meanwhile.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{address, deployment, install, wait_for_metric};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, SECRET, apply, list, wait_for_event, with_installation};

/// Each workload has its path, and its state in the metrics and in `secrets`. Both states have an alert.
const WORKLOADS: [[&str; 3]; 2] = [["kv1", "old/db", "failing"], ["kv2", "secret/rotation/default/db", "outdated"]];

const ADD_STORE: &str = "vault secrets enable -path=old kv && add-application values.yaml rotation default old/db";

pub(super) async fn stops_the_restart(bed: &Testbed) -> Result<()> {
    let result = with_installation(bed, async |shell| {
        shell.one(ADD_STORE).await?;
        install(shell).await?;
        write(shell, "first").await?;
        apply(bed, &WORKLOADS.map(|[name, path, _]| with_two_secrets(name, path))).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} rollout status deployment")).await?;

        write(shell, "it's").await?;
        for [name, _, state] in WORKLOADS {
            wait_for_event(bed, name, "SecretRefreshFailed", "The key password").await?;
            shell.one(&format!("kubernetes-vault secrets -n {NAMESPACE} -l app={name} --refresh")).await?;
            wait_for_metric(&address(bed).await?, &["workload_pods{", &format!("\"{name}\""), state], 1.0).await?;

            let printed = shell.one(&format!("! kubernetes-vault secrets -n {NAMESPACE} -l app={name}")).await?;
            ensure!(printed.contains(state) && printed.contains("cannot write the new value"), "{printed}");
        }

        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        wait_until_the_controller_knows(bed, shell).await?;
        let printed = shell.one(&format!("! kubernetes-vault secrets -n {NAMESPACE}")).await?;
        ensure!(!printed.contains("current") && !printed.contains("Restart the pods"), "{printed}");
        ensure!(list(bed, "/apis/apps/v1/{}/replicasets").await?.len() == 2, "a rollout has started");

        // Only the failure has stopped the restart.
        write(shell, "second").await?;
        for [name, ..] in WORKLOADS {
            wait_for_event(bed, name, "WorkloadRestarted", name).await?;
        }
        Ok(())
    });
    result.await.and(bed.vault()?.delete("sys/mounts/old").await)
}

fn with_two_secrets(name: &str, path: &str) -> Value {
    let annotations = [("on-change", "restart"), ("refresh-interval", "2s")];
    let mut deployment = deployment(name, "approle", "", &annotations);

    deployment["spec"]["template"]["spec"]["containers"][0]["env"] = json!([
        {"name": "PASSWORD", "value": format!("vault:{path}#password")},
        {"name": "COLOUR", "value": format!("vault:{SECRET}#colour")},
    ]);
    deployment
}

async fn write(shell: &Shell, password: &str) -> Result<()> {
    for [_, path, _] in WORKLOADS {
        shell.one(&format!("vault kv put {path} password=\"{password}\"")).await?;
    }
    Ok(())
}

/// The controller then has the report of the changed secret, and has decided against a restart.
async fn wait_until_the_controller_knows(bed: &Testbed, shell: &Shell) -> Result<()> {
    for pod in list(bed, "/api/v1/{}/pods").await? {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        let exec = "kubectl -n kubernetes-vault exec kubernetes-vault-0 -- kubernetes-vault";
        let explain = format!("{exec} explain pod {NAMESPACE}/{name} | tr -s ' \n' ' '");

        let explained = poll_until(&explain, LIMIT, async || {
            let explained = shell.one(&explain).await.unwrap_or_default();
            Ok(explained.contains("has newer values than the application").then_some(explained))
        });
        let explained = explained.await?;
        ensure!(explained.contains("waits until keep works again"), "{explained}");
    }
    Ok(())
}
