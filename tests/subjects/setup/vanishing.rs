//! Others delete a namespace, a ConfigMap, an AppRole or a token while a command runs.

use anyhow::{Result, ensure};
use testbed::Testbed;
use tokio_util::sync::CancellationToken;

use super::helpers::{INIT, Site, is_valid, log_in};
use super::proxy::{Fault, Proxy};
use crate::helpers::shell::Shell;

/// More than the client works on at once.
const LATE_NAMESPACES: usize = 40;

pub(super) async fn stops_no_other_work(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    site.run(&format!("kubectl create namespace shop && {INIT} && cp production.yaml first.yaml")).await?;
    site.edit("{applications: {shop: {web: {}}}}").await?;

    for (request, deletion) in [
        ("lookup-accessor", "vault token revoke -mode=path auth/production/login"),
        ("token/accessors", "kubectl -n shop delete configmap kubernetes-vault-role-ids"),
        ("token/accessors", "kubectl delete namespace shop --wait=false"),
    ] {
        site.run("k apply production.yaml").await?;
        let token = log_in(&site.bed, "production", "shop.web").await?;

        let printed = run_with(&site, "k remove first.yaml shop.web", request, deletion).await?;
        ensure!(printed.contains("The application is removed."), "after `{deletion}`: {printed}");
        ensure!(!is_valid(&site.bed, &token).await?, "the token stays after `{deletion}`");
    }

    role_ids_reach_the_others(&site).await?;
    site.bed.stop().await;
    Ok(())
}

async fn role_ids_reach_the_others(site: &Site) -> Result<()> {
    let late = (0..LATE_NAMESPACES).map(|number| format!("late-{number}"));
    let namespaces: Vec<String> = ["early".to_owned()].into_iter().chain(late).collect();
    let applications: Vec<String> = namespaces.iter().map(|name| format!("{name}: {{web: {{}}}}")).collect();

    let object = r#"{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "%s"}}"#;
    site.run(&format!("printf '{object}' {} | kubectl create -f -", namespaces.join(" "))).await?;
    site.run("cp first.yaml production.yaml").await?;
    site.edit(&format!("{{applications: {{{}}}}}", applications.join(", "))).await?;

    let deletion = "kubectl delete namespace early --wait=false";
    let printed = run_with(site, "! k apply production.yaml", "POST /v1/sys/policies", deletion).await?;
    ensure!(printed.contains("Stopped after") && printed.contains("namespace early"), "{printed}");

    let found = site.run("kubectl get configmap -A | grep -c '^late.*role-ids' || true").await?;
    ensure!(found.trim() == LATE_NAMESPACES.to_string(), "only {found} other namespaces have their role_id");
    Ok(())
}

/// Runs `deletion` just before the command's first such request to Vault. Returns what the command prints.
async fn run_with(site: &Site, command: &str, request: &'static str, deletion: &str) -> Result<String> {
    let (reached, deleted) = (CancellationToken::new(), CancellationToken::new());
    let signals = (reached.clone(), deleted.clone());
    let proxy = Proxy::start(&site.bed, move |line| {
        if !line.contains(request) {
            return Fault::None;
        }
        signals.0.cancel();
        Fault::DelayUntil(signals.1.clone())
    })
    .await?;

    let other_shell = Shell::new(&site.bed, true)?;
    let delete = async {
        reached.cancelled().await;
        other_shell.one(deletion).await?;
        deleted.cancel();
        std::future::pending().await
    };

    let command = format!("(export {}; {command})", proxy.variables);
    let printed = tokio::select! {
        printed = site.run(&command) => printed?,
        failure = delete => return failure,
    };
    ensure!(deleted.is_cancelled(), "{command} makes no request {request}");
    Ok(printed)
}
