//! Installs the Helm chart: with the documented commands on real nodes, beside other installations, and in place of
//! `deploy/replicated`.

use anyhow::{Context as _, Result, bail, ensure};
use futures::FutureExt as _;
use testbed::poll_until;

use crate::documented_commands::PKI;
use crate::helpers::LIMIT;
use crate::helpers::clusters::{Case, Clusters, deploy, empty_cluster};
use crate::helpers::helm::{done, helm_in};
use crate::helpers::pages::{replaced, steps};
use crate::helpers::shell::Shell;

const PAGE: &str = "docs/install.md";
const ROLLED_OUT: &str = "kubectl -n kubernetes-vault rollout status --timeout=120s statefulset/kubernetes-vault";
const SAMPLE: &str = "kubectl -n team-a rollout status --timeout=120s deployment/sample-app";
/// All kinds that the chart creates, and Secrets.
const KINDS: &str = "all,configmap,secret,serviceaccount,role,rolebinding,networkpolicy,poddisruptionbudget,clusterrole,clusterrolebinding,priorityclass";

/// Other cases leave the usual one in the shared control plane.
const CLASS: &str = "of-the-first";

pub(crate) const ALL: &[(&str, Case)] = &[
    ("the_chart_is_installed_scaled_and_removed", |clusters| documented(clusters).boxed_local()),
    ("the_chart_takes_over_a_running_stateful_set", |clusters| taken_over(clusters).boxed_local()),
    ("an_interrupted_upgrade_and_a_reinstall_keep_the_secret", |clusters| interrupted(clusters).boxed_local()),
    ("a_second_release_names_the_first_and_the_remedy", |clusters| two_releases(clusters).boxed_local()),
];

async fn documented(clusters: &Clusters) -> Result<()> {
    let bed = empty_cluster(clusters).await?;
    let shell = Shell::new(bed, true)?;
    shell.one("sh deploy/vault/setup.sh").await?;
    shell.one(PKI).await?;
    let mut secrets = steps(PAGE, "## 4. Secrets")?;
    secrets.retain(|command| !command.contains("peer.crt"));
    shell.all(&secrets).await?;
    // The testbed does not serve logs to Helm.
    let commands = steps(PAGE, "## With Helm")?;
    let (remove, install): (Vec<String>, Vec<String>) = replaced(commands, " --logs", "")?
        .into_iter()
        .partition(|command| command.contains("uninstall") || command.contains("delete"));
    let printed = shell.all(&install).await?;
    ensure!(printed.contains("Phase:          Succeeded"), "helm test has not passed:\n{printed}");
    let kept = shell.one("kubectl -n kubernetes-vault get pod kubernetes-vault-test").await;
    kept.context("Helm 3 cannot show the log of a test whose pod is deleted")?;
    let sample = steps(PAGE, "## 5. Apply, and check")?;
    let sample: Vec<String> = sample.into_iter().filter(|command| command.contains("team-a")).collect();
    let printed = shell.all(&sample).await?;
    ensure!(printed.contains("hello from Vault"), "the sample has read no secret:\n{printed}");
    let scale = steps("docs/operations.md", "## Scale")?;
    let scale: Vec<String> = scale.into_iter().filter(|command| command.starts_with("helm")).collect();
    for scale in [replaced(scale.clone(), "replicaCount=3", "replicaCount=1")?, scale] {
        shell.all(&scale).await?;
        shell.one(ROLLED_OUT).await?;
    }
    shell.one(&format!("kubectl -n team-a rollout restart deployment/sample-app && {SAMPLE}")).await?;
    shell.all(&remove).await?;
    // Replicas finish their pushes first. The pod of `helm test` must be gone.
    let stay = "-e 'pod/.*-[0-9]$' -e configmap/kubernetes-vault-ca";
    let left = format!("kubectl get -A -o name {KINDS} | grep kubernetes-vault | grep -v {stay} || true");
    poll_until("removal of all objects but the Secrets", LIMIT, || async {
        let left = shell.one(&left).await?;
        Ok((left.lines().eq(["secret/kubernetes-vault", "secret/kubernetes-vault-tls"])).then_some(()))
    })
    .await
}

async fn taken_over(clusters: &Clusters) -> Result<()> {
    let bed = clusters.start_plane().await?;
    let folder = deploy().join("replicated").display().to_string();
    bed.kubectl(&["apply", "--server-side", "-k", &folder]).await?;
    let query = ["get", "statefulset", "kubernetes-vault", "-n", "kubernetes-vault", "-o", "jsonpath={.metadata.uid}"];
    let before = bed.kubectl(&query).await?;
    let release = ["kubernetes-vault", "--namespace=kubernetes-vault"];
    let values = ["--set=replicaCount=3", "--set-string=watchNamespace=~^(default|sample-.*)$"];
    let install = [&["install", ".", "--take-ownership", "--force-conflicts"], &values[..]].concat();
    // The name comes before the chart.
    let install = [&install[..1], &release[..1], &install[1..], &release[1..]].concat();
    done(bed, &install).await?;
    let after = bed.kubectl(&query).await?;
    ensure!(!before.is_empty() && before == after, "the StatefulSet {before} was replaced by {after}");
    done(bed, &[&["uninstall"], &release[..]].concat()).await?;
    bed.kubectl(&["delete", "-k", &folder, "--ignore-not-found"]).await.map(drop)
}

async fn interrupted(clusters: &Clusters) -> Result<()> {
    const NAMESPACE: &str = "--namespace=interrupted";
    let bed = clusters.start_plane().await?;
    bed.kubectl(&["create", "namespace", "interrupted"]).await?;
    bed.kubectl(&["create", "secret", "generic", "kubernetes-vault", NAMESPACE, "--from-literal=token=a"]).await?;
    let secret = ["get", "secret", "kubernetes-vault", NAMESPACE, "-o=json"];
    let before = bed.kubectl(&secret).await?;
    let install = ["install", "release", ".", NAMESPACE, "--set=watchNamespace=interrupted"];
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

async fn two_releases(clusters: &Clusters) -> Result<()> {
    let bed = clusters.start_plane().await?;
    let install = async |name: &str, namespace: &str, values: &str| {
        let namespace = format!("--namespace={namespace}");
        let values = format!("watchNamespace=one,{values}");
        helm_in(bed, &["install", name, ".", &namespace, "--create-namespace", "--set", &values]).await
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
