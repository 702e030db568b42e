//! The chart reads the installation's file.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::helpers::{INIT, Site};
use crate::helpers::LIMIT;
use crate::helpers::helm::rendered;

const CHART: &str = "kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --set injection.enabled=false";

pub(super) async fn refuses_another_file(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    site.run(&format!("{INIT} && helm install {CHART} --create-namespace --values production.yaml")).await?;
    site.run("sed 's/production/staging/; s/^  id: .*/  id: auth_approle_0/' production.yaml > staging.yaml").await?;

    site.refuses(&format!("helm upgrade {CHART} --values staging.yaml"), "belongs to the installation production")
        .await?;
    site.refuses(
        &format!("sed /id:/d production.yaml | helm upgrade {CHART} --values -"),
        "belongs to the installation production",
    )
    .await?;
    site.refuses(
        &format!("helm upgrade {CHART} --values staging.yaml --set fullnameOverride=other"),
        "the installation production",
    )
    .await?;
    site.fails(&format!("helm template {CHART} -n other --values production.yaml"), "pass -n kubernetes-vault").await?;

    // Argo CD renders without the cluster, and then creates the hook first.
    let hook = |file: &str| {
        format!(
            "helm template {CHART} --values {file} -s templates/installation.yaml | kubectl apply --dry-run=server -f -"
        )
    };
    poll_until("the policy's refusal", LIMIT, async || {
        Ok(site.fails(&hook("staging.yaml"), "belongs to the installation production").await.ok())
    })
    .await?;
    site.fails(&hook("staging.yaml --set fullnameOverride=other"), "belongs to the installation production").await?;
    site.run(&hook("production.yaml")).await?;

    site.run(r#"add-values staging.yaml <<< "installation: {name: production, replaces: $(sed -n 's/^  id: //p' production.yaml)}""#).await?;
    site.run(&format!("helm upgrade {CHART} --values staging.yaml")).await?;
    site.refuses(&format!("helm upgrade {CHART} --values production.yaml"), "with the id auth_approle_0").await?;

    site.bed.stop().await;
    Ok(())
}

pub(super) fn derives() -> Result<()> {
    let objects = |more: Value| {
        let own = json!({"name": "staging", "id": "auth_approle_1", "store": "own", "serviceAccountLogin": true});
        let values =
            "--set=vault.addr=https://v,injection.apiVersion=v1,config.vault.namespace=company,watchNamespace=";
        let (applications, teams) = (&more["applications"], &more["teams"]);
        let own = format!(
            "--set-json=installation={own},installation.applications={applications},installation.teams={teams}"
        );

        rendered("kubernetes-vault", &[values, &own])
    };
    let find = |objects: &[Value], kind: &str, end: &str| {
        let is_it = |object: &&Value| {
            object["kind"] == kind && object["metadata"]["name"].as_str().is_some_and(|name| name.ends_with(end))
        };
        objects.iter().find(is_it).map_or_default(Value::to_string)
    };

    let first = objects(json!({}))?;
    let policy = find(&first, "MutatingAdmissionPolicy", "role-injection");
    for part in [r#"\"staging-jwt\""#, "kubernetes-vault-applications", r#"\"company\""#, r#"\"own\""#] {
        ensure!(policy.contains(part), "the policy lacks {part}");
    }

    let teams =
        json!({"red": {"login": "approle"}, "blue": {"login": "approle"}, "green": {"login": "service-account"}});
    let edited = objects(json!({"applications": {"shop": {"web": null}}, "teams": teams}))?;
    let bindings = find(&edited, "ConfigMap", "-bindings");
    ensure!(bindings.contains("red--*") && bindings.contains("blue--*") && !bindings.contains("green"), "{bindings}");

    let controller = find(&first, "StatefulSet", "");
    ensure!(
        !controller.is_empty() && controller == find(&edited, "StatefulSet", ""),
        "an edit of the applications restarts the controller"
    );
    Ok(())
}
