//! `check` and `explain` run in the controller's pod, with its service account and its policy.

use std::sync::Arc;

use anyhow::{Result, ensure};
use serde_json::Value;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};

use crate::helpers::commands::run;

testbed::cases! {
    Node: check_and_explain_work_in_the_controllers_pod,
    Node: every_replica_gives_the_leaders_answer,
}

async fn every_replica_gives_the_leaders_answer(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("relayed")).await?;
    replicas.settled(3).await?;
    replicas.setup.pod("unknown").role("no-such-role").create().await?.event("AppRoleRefused").await?;

    let agree = || async {
        let leader = replicas.settled(3).await?;
        for pod in replicas.pods().await? {
            let output = replicas.run(&pod, &["explain", "pod", "unknown", "-n", "relayed", "-o", "json"]).await?;
            let explained: Value = serde_json::from_slice(&output.stdout)?;
            ensure!(explained["kind"] == "roleRefused" && explained["answeredBy"] == leader, "{pod}: {explained:#}");

            let status = replicas.status(&pod).await?;
            let knows = |member: &Value| member["reachable"] == true && member["progress"]["lag"].is_u64();
            ensure!(status["members"].as_array().is_some_and(|all| all.iter().all(knows)), "{pod}: {status:#}");
            ensure!(status["pod"] == pod && (pod == leader || status["leaderStatus"]["pod"] == leader), "{status:#}");
        }

        Ok(Some(()))
    };
    replicas.with_logs(eventually("the leader's answer on each replica", LIMIT, agree).await).await
}

async fn check_and_explain_work_in_the_controllers_pod(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("commands")).await?;
    let served = setup.pod("served").create().await?;
    served.served().await?;
    // The manifests grant everything that the controller uses, so `check` only recommends bindings.
    let (code, checked) = run(&setup, &["check"]).await?;
    let mut complaints: Vec<String> = findings(&checked, &["error", "warning"]);
    // Pods of other cases belong to other controllers.
    complaints.retain(|complaint| {
        !complaint.contains("watchNamespace does not match their namespaces") && !complaint.contains("no bindings")
    });
    ensure!(code == 0 && complaints.is_empty(), "exit code {code}, {complaints:#?}");
    explained(&setup, "served", "delivered", 0, "has its token").await?;

    let unknown = setup.pod("unknown").role("no-such-role").create().await?;
    let missing = setup.pod("missing").container("no-such-container").create().await?;
    unknown.event("AppRoleRefused").await?;
    missing.event("SecretIdNotDelivered").await?;
    explained(&setup, "unknown", "roleRefused", 1, "denies permission").await?;
    explained(&setup, "missing", "podRefused", 1, "no-such-container").await?;
    explained(&setup, "absent", "notFound", 1, "There is no pod").await?;

    let (code, checked) = run(&setup, &["check"]).await?;
    let (errors, warnings) = (findings(&checked, &["error"]), findings(&checked, &["warning"]).join("\n"));
    ensure!(code == 1 && errors.len() == 1, "exit code {code}, {errors:#?}");
    ensure!(errors[0].contains("\"no-such-role\" (commands/unknown) cannot be used"), "{errors:#?}");
    ensure!(warnings.contains("commands/missing gets no token"), "{warnings}");
    // Neither command has created a secret_id or restarted the controller.
    ensure!(setup.logins().await?.len() == 1 && setup.secret_ids().await?.is_empty(), "secret_ids were made");

    setup.pod("after").create().await?.served().await?;
    Ok(())
}

/// Waits until `explain` names this cause.
async fn explained(setup: &Setup, name: &str, kind: &str, code: i32, words: &str) -> Result<()> {
    let pod = format!("{}/{name}", setup.name);
    let what = format!("{kind} of {pod}");
    let found = eventually(&what, LIMIT, || async {
        let (code, json) = run(setup, &["explain", "pod", &pod]).await?;
        ensure!(json["kind"] == kind, "{json:#}");
        Ok(Some((code, json)))
    });

    let (exited, json) = setup.with_logs(found.await).await?;
    let conclusion = json["conclusion"].as_str().unwrap_or_default();
    ensure!(exited == code && conclusion.contains(words), "exit code {exited}: {json:#}");
    Ok(())
}

fn findings(checked: &Value, levels: &[&str]) -> Vec<String> {
    let all = checked["findings"].as_array().into_iter().flatten();
    let wanted = all.filter(|one| levels.iter().any(|level| one["level"] == *level));
    wanted.filter_map(|one| one["cause"].as_str()).map(str::to_owned).collect()
}
