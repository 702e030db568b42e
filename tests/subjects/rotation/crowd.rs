//! Many workloads share one secret, with the values that `init` writes.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::database::kill_leader;
use super::{NAMESPACE, SECRET, apply, list, template, with_installation, workload};
use crate::helpers::LIMIT;

/// The port opens only with a value other than `wrong`.
const SERVER: &str = r#"$SIG{TERM} = sub { exit };
    my $socket = $ENV{COLOUR} eq "wrong" || IO::Socket::INET->new(LocalPort => 8080, Listen => 1000);
    close $socket->accept while ref $socket;
    sleep"#;

/// `KV_ROTATION_WORKLOADS` sets another number.
fn count(usual: usize) -> Result<usize> {
    Ok(std::env::var("KV_ROTATION_WORKLOADS").map_or(Ok(usual), |text| text.parse())?)
}

fn server(kind: &str, name: &str, spec: Value) -> Value {
    let mut template = template(name, "approle", &["perl", "-MIO::Socket::INET", "-e", SERVER]);
    template["spec"]["containers"][0]["readinessProbe"] = json!({"tcpSocket": {"port": 8080}, "periodSeconds": 2});
    // Without this probe, the pod of a user's release would get minutes to start.
    template["spec"]["containers"][0]["startupProbe"] =
        json!({"exec": {"command": ["true"]}, "periodSeconds": 2, "failureThreshold": 5});

    workload(kind, &template, spec)
}

async fn workloads(bed: &Testbed) -> Result<Vec<Value>> {
    Ok([list(bed, "/apis/apps/v1/{}/deployments").await?, list(bed, "/apis/apps/v1/{}/statefulsets").await?].concat())
}

fn generation(workload: &Value) -> u64 {
    workload["metadata"]["generation"].as_u64().unwrap_or_default()
}

/// Waits until each workload has this generation or a later one, and returns their generations.
async fn wait_for(bed: &Testbed, least: u64, is_complete: bool) -> Result<Vec<u64>> {
    let has_rolled_out = |workload: &Value| {
        let status = &workload["status"];
        let counts = ["replicas", "updatedReplicas", "readyReplicas"];
        status["observedGeneration"] == generation(workload)
            && counts.iter().all(|count| status[count] == workload["spec"]["replicas"])
    };

    poll_until(&format!("the generation {least} of all workloads"), LIMIT * 4, || async {
        let all = workloads(bed).await?;
        let is_done = all.iter().all(|one| generation(one) >= least && (!is_complete || has_rolled_out(one)));
        Ok(is_done.then(|| all.iter().map(generation).collect()))
    })
    .await
}

pub(super) async fn restart_once(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        let names = (0..count(40)?).map(|number| format!("web-{number}"));
        apply(bed, &Vec::from_iter(names.map(|name| server("Deployment", &name, json!({}))))).await?;
        wait_for(bed, 1, true).await?;

        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        poll_until("the first restart", LIMIT, || async {
            Ok(workloads(bed).await?.iter().any(|one| generation(one) == 2).then_some(()))
        })
        .await?;
        kill_leader(bed, shell).await?;

        let generations = wait_for(bed, 2, true).await?;
        ensure!(generations.iter().all(|generation| *generation == 2), "{generations:?}");
        Ok(())
    })
    .await
}

pub(super) async fn recover(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        let kinds = [
            ("Deployment", json!({})),
            ("StatefulSet", json!({})),
            ("StatefulSet", json!({"podManagementPolicy": "Parallel"})),
        ];
        let of_kind =
            |(number, (kind, spec)): (usize, &(&str, Value))| server(kind, &format!("web-{number}"), spec.clone());
        apply(bed, &Vec::from_iter((0..count(12)?).zip(kinds.iter().cycle()).map(of_kind))).await?;
        wait_for(bed, 1, true).await?;

        shell.one(&format!("vault kv put {SECRET} colour=wrong")).await?;
        wait_for(bed, 2, false).await?;
        // A developer's own release meets the wrong value too.
        shell.one(&format!("kubectl -n {NAMESPACE} set env deployment/web-0 RELEASE=new")).await?;
        poll_until("the pods with the wrong value", LIMIT, || async {
            let pods = list(bed, "/api/v1/{}/pods").await?;
            let is_running = |pod: &&Value| pod["status"]["containerStatuses"][0]["state"]["running"].is_object();
            let unready =
                pods.iter().filter(is_running).filter(|pod| pod["status"]["containerStatuses"][0]["ready"] == false);
            let has_release = unready.clone().any(|pod| pod["spec"].to_string().contains("RELEASE"));
            Ok((has_release && unready.count() >= count(12)?).then_some(()))
        })
        .await?;

        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        let generations = wait_for(bed, 2, true).await?;
        ensure!(generations[0] == 3 && generations[1..].iter().all(|one| *one == 2), "{generations:?}");

        let events = list(bed, "/api/v1/{}/events?fieldSelector=reason=RestartBlocked").await?;
        ensure!(events.is_empty(), "{events:?}");
        Ok(())
    })
    .await
}
