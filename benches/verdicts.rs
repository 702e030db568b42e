//! The time and memory of `secrets` and `watch`. The pods are simulated on one node, with the specs of golden pods.

use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::{TryStreamExt as _, stream};
use serde_json::{Value, json};
use support::paths::repository;
use testbed::network::BRIDGE_IP;
use testbed::{fake_pods, log_server};
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

use crate::helpers::controller::peak_kib;
use crate::helpers::cpu;
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;

const NAMESPACE: &str = "verdicts";
const PODS: usize = 5_000;
const PODS_PER_WORKLOAD: usize = 20;
const RUNS: usize = 5;
const CREATIONS_AT_ONCE: usize = 16;
/// Together they cover the five minutes in which the watcher reads each log once.
const SCRAPES: u32 = 10;
const SCRAPE_INTERVAL: Duration = Duration::from_secs(30);
const LOG_LINE: &str =
    "time=\"2030-01-01T00:00:00Z\" level=debug msg=\"Asking Vault at https://vault.example:8200.\"\n";

pub(crate) async fn measure(rig: &Rig, report: &mut Report) -> Result<()> {
    report.say("the command secrets");
    fake_pods::create_namespace(&rig.client, NAMESPACE).await?;

    let summaries = Arc::new(write_secrets(rig).await?);
    let shared = Arc::clone(&summaries);
    let logs: log_server::Logs = Arc::new(move |_, pod, _| {
        let number: usize = pod.trim_start_matches("pod-").parse()?;
        Ok(LOG_LINE.repeat(200) + &shared[number / PODS_PER_WORKLOAD])
    });
    let server = log_server::start(&rig.client, fake_pods::NODE, BRIDGE_IP, logs).await?;

    let golden = std::fs::read(repository().join("tests/subjects/injection/golden/results/keep.yaml"))?;
    let golden: Value = serde_yaml::from_slice(&golden)?;
    let mut medians = Vec::new();
    let mut peak_mib = 0.0_f64;
    for numbers in [0..PODS / 10, PODS / 10..PODS] {
        let count = numbers.end;
        let create = |number| create(rig, pod(&golden, number, &summaries[number / PODS_PER_WORKLOAD]));
        stream::iter(numbers.map(Ok)).try_for_each_concurrent(CREATIONS_AT_ONCE, create).await?;
        let mut seconds = Vec::new();
        for _ in 0..RUNS {
            let begin = Instant::now();
            peak_mib = peak_mib.max(run(rig, count).await?);
            seconds.push(begin.elapsed().as_secs_f64());
        }
        medians.push(quantile(&mut seconds, 0.5)?);
    }

    report.row("verdicts_5k_s", medians[1], "s", Target::AtMost(15.0), "-");
    report.row("verdicts_5k_peak_mib", peak_mib, "MiB", Target::AtMost(100.0), "-");
    report.row("verdicts_5k_to_500_ratio", medians[1] / medians[0], "", Target::AtMost(12.0), "-");

    measure_watcher(rig, report).await?;
    server.abort();
    Ok(())
}

/// With `--refresh`, it reads the paths of all sidecars every five seconds.
async fn measure_watcher(rig: &Rig, report: &mut Report) -> Result<()> {
    let address = format!("127.0.0.1:{}", support::ports::unused());
    let mut command = Command::new(&rig.controller);
    command.args(["watch", "-n", NAMESPACE, "--refresh", "--listen", &address]).envs(rig.bed.variables()?);
    let watcher = command.kill_on_drop(true).spawn()?;
    let pid = watcher.id().context("it has exited")?;

    let http = reqwest::Client::builder().no_proxy().build()?;
    let current_workloads = async || -> Result<usize> {
        let page = http.get(format!("http://{address}/metrics")).send().await?.text().await?;
        Ok(page
            .lines()
            .filter(|line| line.contains("current") && line.ends_with(&format!("}} {PODS_PER_WORKLOAD}")))
            .count())
    };
    let are_all_current =
        async || Ok(current_workloads().await.ok().filter(|count| *count == PODS / PODS_PER_WORKLOAD));
    testbed::poll_until("all workloads", crate::label::LIMIT, are_all_current).await?;

    let (_, before_ms) = cpu::process(pid)?;
    for _ in 0..SCRAPES {
        tokio::time::sleep(SCRAPE_INTERVAL).await;
        ensure!(are_all_current().await?.is_some(), "a workload is not current any more");
    }
    let used_ms = cpu::process(pid)?.1 - before_ms;

    let percent = used_ms / 10.0 / (SCRAPE_INTERVAL * SCRAPES).as_secs_f64();
    report.row("watcher_5k_cpu_percent", percent, "%", Target::AtMost(5.0), "-");
    report.row("watcher_5k_peak_mib", peak_kib(pid)? / 1_024.0, "MiB", Target::AtMost(100.0), "-");
    Ok(())
}

/// Returns the summary that the pods of each workload publish.
async fn write_secrets(rig: &Rig) -> Result<Vec<String>> {
    let vault = rig.bed.vault()?;
    vault.write("sys/mounts/verdicts", &json!({"type": "kv-v2"})).await?;

    let mut summaries = Vec::new();
    for workload in 0..PODS / PODS_PER_WORKLOAD {
        // A new KV store refuses writes for a moment.
        let write =
            async || Ok(vault.write(&format!("verdicts/data/{workload}"), &json!({"data": {"k": "v"}})).await.ok());
        let written = testbed::poll_until("the KV store", crate::label::LIMIT, write).await?;
        let created: jiff::Timestamp = written["data"]["created_time"].as_str().context("no time")?.parse()?;
        let version = json!({"number": 1, "createdMicros": created.as_microsecond()});
        let source = json!({"source": format!("verdicts/{workload}"), "kind": "versioned", "version": version});
        summaries.push(format!("secrets={}", json!({"sources": [source]})));
    }

    Ok(summaries)
}

/// Each fifth workload has the sidecar.
fn pod(golden: &Value, number: usize, summary: &str) -> Value {
    let workload = number / PODS_PER_WORKLOAD;
    let mut pod = golden.clone();
    pod["metadata"]["name"] = json!(format!("pod-{number}"));
    pod["metadata"]["annotations"]["pod.boostport.com/vault-secret-files"] = json!(format!("a=verdicts/{workload}#k"));

    // The garbage collector leaves the pods of an unknown kind alone.
    let name = format!("workload-{workload}");
    pod["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "bench.example/v1", "kind": "Workload", "name": name, "uid": name, "controller": true}]);
    pod["spec"]["nodeName"] = json!(fake_pods::NODE);

    let mut statuses =
        vec![json!({"name": "vault-init", "state": {"terminated": {"exitCode": 0, "message": summary}}})];
    if workload.is_multiple_of(5) {
        statuses.push(json!({"name": "vault-keep", "state": {"running": {}}}));
    } else {
        pod["spec"]["initContainers"] = json!([golden["spec"]["initContainers"][0]]);
    }

    pod["status"] = json!({"phase": "Running", "initContainerStatuses": statuses});
    pod
}

async fn create(rig: &Rig, pod: Value) -> Result<()> {
    let pods = format!("/api/v1/namespaces/{NAMESPACE}/pods");
    let status = format!("{pods}/{}/status", pod["metadata"]["name"].as_str().unwrap_or_default());
    for request in [http::Request::post(pods), http::Request::put(status)] {
        rig.client
            .request_text(request.header("content-type", "application/json").body(serde_json::to_vec(&pod)?)?)
            .await?;
    }

    Ok(())
}

/// Returns the peak memory in MiB.
async fn run(rig: &Rig, pods: usize) -> Result<f64> {
    let mut command = Command::new(&rig.controller);
    command.args(["secrets", "-n", NAMESPACE, "--strict", "-o=json"]).envs(rig.bed.variables()?);

    let mut child = command.stdout(Stdio::piped()).spawn()?;
    let mut output = child.stdout.take().context("no output")?;
    let mut printed = vec![output.read_u8().await?];

    // It prints after all its work. Only the large result fills the pipe, and so keeps the process alive.
    let peak_kib = if pods == PODS { peak_kib(child.id().context("it has exited")?)? } else { 0.0 };
    output.read_to_end(&mut printed).await?;

    let rows = serde_json::from_slice::<Value>(&printed)?["workloads"].take();
    ensure!(child.wait().await?.success(), "not all pods are current: {}", rows[0]);
    ensure!(rows.as_array().map(Vec::len) == Some(pods / PODS_PER_WORKLOAD), "workloads are missing");
    Ok(peak_kib / 1_024.0)
}
