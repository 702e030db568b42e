//! Which pods a controller serves, and with which rights.

use std::sync::Arc;

use anyhow::{Result, ensure};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::Rbac;
use support::installation::setup::{Plan, Setup};

testbed::cases! {
    Any: a_regular_expression_selects_namespaces,
    Any: a_plain_namespace_needs_a_role_only,
    Any: missing_event_rights_cause_one_warning,
}

async fn a_regular_expression_selects_namespaces(cluster: Arc<Cluster>) -> Result<()> {
    // The match ignores case and is not anchored.
    let plan = Plan { watch: Some("~^TEAM-".into()), ..Plan::new("scope") };
    let setup = Setup::up(&cluster, plan).await?;

    for namespace in ["team-red", "team-blue", "other-team-x"] {
        cluster.namespace(namespace).await?;
    }

    let outside = setup.pod("web").namespace("other-team-x").create().await?;
    outside.waiting().await?;

    for namespace in ["team-red", "team-blue"] {
        setup.pod("web").namespace(namespace).create().await?.served().await?;
    }

    // This pod is the oldest and still waits; no secret_id was issued for it.
    let pod = serde_json::to_value(cluster.pods("other-team-x").get("web").await?)?;
    ensure!(pod["status"]["phase"] == "Pending", "a pod outside of the watched namespaces was served");
    ensure!(cluster.events("other-team-x", "web").await?.is_empty(), "Events outside of the watched namespaces");
    ensure!(setup.logins().await?.len() == 2, "one login for each pod");
    Ok(())
}

async fn a_plain_namespace_needs_a_role_only(cluster: Arc<Cluster>) -> Result<()> {
    // The namespace is converted to lower case.
    let plan = Plan { watch: Some("Plain".into()), rbac: Rbac::OneNamespace, ..Plan::new("plain") };
    let setup = Setup::up(&cluster, plan).await?;
    let pod = setup.pod("web").create().await?;
    pod.served().await?;
    pod.event("SecretIdDelivered").await?;

    let log = setup.controller.logs(&cluster).await?;
    ensure!(!log.to_lowercase().contains("forbidden"), "{log}");
    Ok(())
}

async fn missing_event_rights_cause_one_warning(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { rbac: Rbac::NoEvents, ..Plan::new("no-events") }).await?;
    for name in ["one", "two", "three"] {
        setup.pod(name).create().await?.served().await?;
    }

    // The controller confirms a 403 after some seconds.
    let log = eventually("warning about Events", LIMIT, || async {
        let log = setup.controller.logs(&cluster).await?;
        Ok(log.contains("Events cannot be written").then_some(log))
    });
    let log = log.await?;
    let warnings = log.lines().filter(|line| line.contains("Events cannot be written")).count();
    ensure!(warnings == 1, "{warnings} warnings in\n{log}");

    for name in ["one", "two", "three"] {
        ensure!(cluster.events(setup.name, name).await?.is_empty(), "an Event without the right to write it");
    }

    Ok(())
}
