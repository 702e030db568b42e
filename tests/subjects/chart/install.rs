//! Installs the Helm chart: after an interrupted upgrade, beside other installations, and in place of
//! `deploy/replicated`.

use anyhow::{Result, bail, ensure};
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::deploy;
use crate::helpers::helm::{BINDING, ONE_NAMESPACE, done, helm_in};

/// Other cases leave the usual one in the shared control plane.
const CLASS: &str = "of-the-first";

testbed::cases! {
    ApiServer: the_chart_takes_over_a_running_stateful_set = taken_over,
    ApiServer: an_interrupted_upgrade_and_a_reinstall_keep_the_secret = interrupted,
    ApiServer: a_second_release_names_the_first_and_the_remedy = two_releases,
}

async fn taken_over(bed: &Testbed) -> Result<()> {
    let folder = deploy().join("replicated").display().to_string();
    bed.kubectl(&["apply", "--server-side", "-k", &folder]).await?;

    let query = ["get", "statefulset", "kubernetes-vault", "-n", "kubernetes-vault", "-o", "jsonpath={.metadata.uid}"];
    let before = bed.kubectl(&query).await?;
    let release = ["kubernetes-vault", "--namespace=kubernetes-vault"];
    let values = [ONE_NAMESPACE, BINDING, "--set-string=watchNamespace=~^(default|sample-.*)$"];
    let install = [&["install", ".", "--take-ownership", "--force-conflicts"], &values[..]].concat();
    // The name comes before the chart.
    let install = [&install[..1], &release[..1], &install[1..], &release[1..]].concat();
    done(bed, &install).await?;

    let after = bed.kubectl(&query).await?;
    ensure!(!before.is_empty() && before == after, "the StatefulSet {before} was replaced by {after}");

    done(bed, &[&["uninstall"], &release[..]].concat()).await?;
    bed.kubectl(&["delete", "-k", &folder, "--ignore-not-found"]).await.map(drop)
}

async fn interrupted(bed: &Testbed) -> Result<()> {
    const NAMESPACE: &str = "--namespace=interrupted";
    bed.kubectl(&["create", "namespace", "interrupted"]).await?;
    bed.kubectl(&["create", "secret", "generic", "kubernetes-vault", NAMESPACE, "--from-literal=token=a"]).await?;
    let secret = ["get", "secret", "kubernetes-vault", NAMESPACE, "-o=json"];
    let before = bed.kubectl(&secret).await?;
    let install =
        ["install", "release", ".", NAMESPACE, "--set=watchNamespace=interrupted,replicaCount=1", ONE_NAMESPACE];
    done(bed, &install).await?;

    // Without nodes, Helm waits until it is killed.
    let upgrade = ["upgrade", "release", ".", NAMESPACE, "--reuse-values", "--set=replicaCount=3"];
    let waiting = [&upgrade[..], &["--wait"]].concat();
    let replicas = ["get", "statefulset", "kubernetes-vault", NAMESPACE, "-o=jsonpath={.spec.replicas}"];
    let applied = || async { Ok((bed.kubectl(&replicas).await?.trim() == "3").then_some(())) };
    tokio::select! {
        ended = helm_in(bed, &waiting) => bail!("helm has not waited: {ended:?}"),
        applied = poll_until("three replicas", LIMIT, applied) => applied?,
    }
    let error = String::from_utf8(helm_in(bed, &upgrade).await?.stderr)?;
    ensure!(error.contains("another operation (install/upgrade/rollback) is in progress"), "{error}");

    let uninstall = ["uninstall", "release", NAMESPACE];
    for command in [&["rollback", "release", NAMESPACE][..], &upgrade, &uninstall, &install, &uninstall] {
        done(bed, command).await?;
    }
    ensure!(bed.kubectl(&secret).await? == before, "the Secret has changed");
    bed.kubectl(&["delete", "namespace", "interrupted", "--wait=false"]).await.map(drop)
}

async fn two_releases(bed: &Testbed) -> Result<()> {
    let install = async |name: &str, namespace: &str, values: &str| {
        let namespace = format!("--namespace={namespace}");
        let values = format!("watchNamespace=one,{values}");
        helm_in(bed, &["install", name, ".", &namespace, "--create-namespace", ONE_NAMESPACE, "--set", &values]).await
    };
    let first = install("first", "one", &format!("priorityClass.create=true,priorityClassName={CLASS}")).await?;
    ensure!(first.status.success(), "{}", String::from_utf8_lossy(&first.stderr));

    for (namespace, values, words) in [
        ("one", "replicaCount=1", "belongs to the release first in the namespace one: set fullnameOverride"),
        ("two", "replicaCount=1", "the Role kubernetes-vault belongs to the release first"),
        (
            "two",
            "fullnameOverride=b,priorityClass.create=true,priorityClassName=of-the-first",
            "set priorityClass.create=false and priorityClassName=of-the-first",
        ),
    ] {
        let output = install("second", namespace, values).await?;
        let error = String::from_utf8(output.stderr)?;
        ensure!(!output.status.success() && error.contains(words), "{namespace}, {values}: {error}");
    }

    for namespace in ["one", "two"] {
        let second = install("second", namespace, "fullnameOverride=b,rbac.create=false").await?;
        ensure!(second.status.success(), "{namespace}: {}", String::from_utf8_lossy(&second.stderr));
        done(bed, &["uninstall", "second", &format!("--namespace={namespace}")]).await?;
    }

    done(bed, &["uninstall", "first", "--namespace=one"]).await?;
    bed.kubectl(&["delete", "namespace", "one", "two", "--wait=false"]).await.map(drop)
}
