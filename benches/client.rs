//! The client's commands that ask a server, for 100 applications and for 1,000.

use std::process::Command;

use anyhow::Result;
use futures::{TryStreamExt as _, stream};
use serde_json::{Value, json};
use support::programs;
use testbed::fake_pods::{self, FakePod};

use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;
use crate::lint::seconds;

const NAMESPACE: &str = "client";
const CREATIONS_AT_ONCE: usize = 16;

pub(crate) async fn measure(rig: &Rig, report: &mut Report) -> Result<()> {
    fake_pods::create_namespace(&rig.client, NAMESPACE).await?;
    let config = rig.bed.directory().join("client.yml");
    let release = rig.bed.directory().join("client.json");
    let settings = json!({
        "raftDir": rig.bed.directory().join("client.raft"),
        "vault": {"addr": rig.bed.vault()?.address(), "token": rig.token},
        "kubernetes": {"watchNamespace": NAMESPACE, "serviceNamespace": "default", "service": "kubernetes"},
    });
    std::fs::write(&config, settings.to_string())?;

    for numbers in [0..100, 100..1_000] {
        let count = numbers.end;
        stream::iter(numbers.map(Ok)).try_for_each_concurrent(CREATIONS_AT_ONCE, |number| add(rig, number)).await?;
        // A release has at most 500 different templates.
        let items = Vec::from_iter((0..count / 2).map(deployment));
        std::fs::write(&release, json!({"kind": "List", "items": items}).to_string())?;

        for (name, arguments, code, limit) in [
            ("check_all_pods", format!("check --all-pods --config {}", config.display()), 0, 5.0),
            ("secrets_release", format!("secrets -f {}", release.display()), 0, 5.0),
            ("lint_cluster", "lint --cluster -A".to_owned(), if count > 500 { 3 } else { 0 }, 5.0),
        ] {
            report.row(
                &format!("{name}_{count}_s"),
                time(rig, &arguments, code).await?,
                "s",
                Target::AtMost(limit),
                "",
            );
        }
    }

    for count in [25, 250] {
        let keys: Value = (0..count).map(|n| (format!("KEY_{n}"), "a")).collect();
        rig.bed.vault()?.write_secret("client/whole", &keys).await?;
        std::fs::write(&release, deployment(0).to_string())?;

        let seconds = time(rig, &format!("env-from secret/client/whole -f {}", release.display()), 0).await?;
        report.row(&format!("env_from_{count}_keys_s"), seconds, "s", Target::AtMost(0.1), "");
    }
    Ok(())
}

async fn time(rig: &Rig, arguments: &str, code: i32) -> Result<f64> {
    let mut command = Command::new(programs::client()?);
    command.args(arguments.split(' ')).envs(rig.bed.variables()?);

    tokio::task::spawn_blocking(move || seconds(&mut command, code)).await?
}

/// An AppRole, a secret, a pending pod, and a Deployment without pods.
async fn add(rig: &Rig, number: usize) -> Result<()> {
    let name = format!("app-{number}");
    let vault = rig.bed.vault()?;
    vault.write(&format!("auth/approle/role/{name}"), &json!({"token_ttl": 60})).await?;
    vault.write(&format!("secret/data/client/{name}"), &json!({"data": {"password": "a"}})).await?;
    fake_pods::create_pending(&rig.client, &FakePod::asking_for(NAMESPACE, &name, &name)).await?;

    let request = http::Request::post(format!("/apis/apps/v1/namespaces/{NAMESPACE}/deployments"));
    rig.client.request::<Value>(request.body(deployment(number).to_string().into_bytes())?).await?;
    Ok(())
}

fn deployment(number: usize) -> Value {
    let name = format!("app-{number}");
    let labels = json!({"pod.boostport.com/vault-approle": name});
    let env = json!([{"name": "PASSWORD", "value": format!("vault:secret/client/{name}#password")}]);
    let template =
        json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "app", "image": "app", "env": env}]}});

    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}})
}
