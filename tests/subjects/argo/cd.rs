//! Argo CD's controller, repo server and plugin server install our chart and an application, as the manual says.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::paths::repository;
use support::process::Process;
use testbed::Testbed;

use super::{install, peer, wait_for};
use crate::guides::manual::with_shell;
use crate::helpers::clusters::file;
use crate::helpers::pages::page;
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;
use crate::rotation::database::kill_leader;

const GITOPS: &str = "docs/gitops.md";
const CHARTS: &str = "docs/helm-charts.md";
const SECRETS: &str = "docs/kubernetes-secrets.md";
const COMMIT: &str =
    "git -C $REPO add . && git -C $REPO -c user.name=test -c user.email=test@example.com commit -qm test";
const APPLICATIONS: &str = "kubectl -n argocd get applications";
const LOG: &str = "kubectl -n shop logs -l app=blog -c app --tail=1";

/// These objects come with Argo CD, or from its API server, which does not run here.
const SETTINGS: &str = "
{apiVersion: v1, kind: ConfigMap, metadata: {name: argocd-cm, labels: {app.kubernetes.io/part-of: argocd}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: argocd-secret}, stringData: {server.secretkey: test}}
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default}
spec: {sourceRepos: ['*'], destinations: [{server: '*', namespace: '*'}], clusterResourceWhitelist: [{group: '*', kind: '*'}]}
";

pub(super) async fn stays_synced(bed: &Testbed) -> Result<()> {
    with_shell(bed, async |shell| {
        write_repository(bed, shell).await?;
        let servers = start_servers(bed, shell).await?;
        let result = Box::pin(async {
            install_and_disturb(bed, shell).await?;
            write_secrets(bed, shell).await
        });
        let result = result.await;
        if result.is_err() {
            let status = ".items[].status | .conditions, .operationState.message, (.resources[]? | select(.status != \"Synced\"))";
            eprintln!("{}", shell.one(&format!("{APPLICATIONS} -o json | jq -c '{status}'")).await?);
            servers.iter().for_each(|server| eprintln!("{}", server.output.printed()));
        }

        result
    })
    .await
}

async fn write_repository(bed: &Testbed, shell: &Shell) -> Result<()> {
    let init = "kubernetes-vault init kubernetes-vault --context $CONTEXT --store secret --file values.yaml --yes";
    shell.one(&format!("kubectl create namespace shop && {init} --application shop.blog")).await?;
    // This cluster may lack the CRD of Rollouts.
    shell.one("echo 'restarts: {rollouts: true}' | add-values values.yaml").await?;
    shell.all(&[steps(GITOPS, "variables")?, steps(GITOPS, "chart")?].concat()).await?;

    shell.one(&format!("cp -R {:?} $REPO/blog", repository().join("tests/fixtures/blog-chart"))).await?;
    shell.one(&format!("cp {} $REPO/blog/prod.yaml", file(bed, "prod.yaml", &block(CHARTS, "values")?)?)).await?;

    let options = "{pod.boostport.com/vault-on-change: restart, pod.boostport.com/vault-refresh-interval: 2s}";
    shell
        .one(&format!(r"sed -i 's|^      labels: .*|&\n      annotations: {options}|' $REPO/blog/templates/pods.yaml"))
        .await?;
    shell.one(&format!("git -C $REPO init --initial-branch=main && {COMMIT}")).await.map(drop)
}

/// The program `argocd` has all servers.
async fn start_servers(bed: &Testbed, shell: &Shell) -> Result<Vec<Process>> {
    install(shell, "argocd", "argo-cd-crds.yaml").await?;
    bed.kubectl(&["-n", "argocd", "apply", "-f", &file(bed, "argocd.yaml", SETTINGS)?]).await?;
    shell
        .one(&format!(
            "mkdir sockets && cp {} plugin.yaml",
            file(bed, "plugin.yaml", &page("examples/argo-cd-plugin.yaml")?)?
        ))
        .await?;
    shell
        .one("TMPDIR=$PWD ARGOCD_PLUGINSOCKFILEPATH=$PWD/sockets ARGOCD_GPG_ENABLED=false ARGOCD_FAKE_IN_CLUSTER=true")
        .await?;

    let program = peer("argocd")?;
    let server = |name, options| {
        shell.start(&format!("env ARGOCD_BINARY_NAME=argocd-{name} {program:?} --loglevel=warn {options}"))
    };
    Ok(vec![
        shell.start("redis-server --bind 127.0.0.1 --save '' --loglevel warning")?,
        server("cmp-server", "--config-dir-path=.")?,
        server("repo-server", "--redis=127.0.0.1:6379 --address=127.0.0.1")?,
        server("application-controller", "--redis=127.0.0.1:6379 --repo-server=127.0.0.1:8081 -n argocd")?,
    ])
}

async fn install_and_disturb(bed: &Testbed, shell: &Shell) -> Result<()> {
    add_application(bed, shell, &block(GITOPS, "argo-cd")?).await?;
    shell.one("vault kv put secret/shop/blog admin=one root=two database=three").await?;
    add_application(bed, shell, &page("examples/argo-cd-application.yaml")?).await?;
    wait_for(shell, LOG, "one mysql://blog:three@db mysql://blog:three@db three").await?;
    wait_for(shell, &format!("{APPLICATIONS} -o jsonpath='{{..operationState.phase}}'"), "Succeeded Succeeded").await?;
    // Self-heal and pruning would each start an operation.
    let operations = format!("{APPLICATIONS} -o jsonpath='{{..operationState.startedAt}}'");
    let before = shell.one(&operations).await?;

    kill_leader(bed, shell).await?;
    shell
        .one("kubectl -n shop delete configmap kubernetes-vault-ca && vault kv patch secret/shop/blog admin=new")
        .await?;
    wait_for(shell, LOG, "new mysql:").await?;
    shell.one("kubectl -n kubernetes-vault rollout restart statefulset && kubectl -n kubernetes-vault rollout status statefulset").await?;
    refresh(shell).await?;
    wait_for(shell, &format!("{APPLICATIONS} | xargs"), "blog Synced Healthy kubernetes-vault Synced Healthy").await?;
    shell.one("kubectl -n shop get configmap kubernetes-vault-ca kubernetes-vault-role-ids").await?;

    // The plugin refuses a hashed reference in the chart's own values, and Argo CD then changes nothing.
    let hashed = "{kind: Secret, apiVersion: v1, metadata: {name: a}, stringData: {a: {{ sha256sum .Values.a }} }}";
    shell.one(&format!("echo '{hashed}' > $REPO/blog/templates/a.yaml")).await?;
    shell.one(&format!("echo 'a: vault:secret/a#k' >> $REPO/blog/values.yaml && {COMMIT}")).await?;
    refresh(shell).await?;
    wait_for(shell, &format!("{APPLICATIONS} blog -o jsonpath='{{.status.conditions}}'"), "error[hashed]").await?;
    ensure!(shell.one(&operations).await? == before, "Argo CD has synced again");
    let generation = shell.one("kubectl -n shop get deployment blog -o jsonpath='{.metadata.generation}'").await?;
    ensure!(generation == "2", "the restart was undone or repeated");
    Ok(())
}

/// A written Secret is no drift, and goes with its entry.
async fn write_secrets(bed: &Testbed, shell: &Shell) -> Result<()> {
    let chart = repository().join("charts/kubernetes-vault-secrets");
    shell.one(&format!("cp -R {chart:?} $REPO && {COMMIT} && vault kv put secret/shop/web password=first")).await?;
    shell.one("add-application $REPO/kubernetes-vault/values.yaml shop secrets secret/shop/web").await?;

    let shown = block(SECRETS, "argo-cd")?;
    add_application(bed, shell, &shown.replace("secrets:\n", "secrets:\n          removed: {data: {a: b}}\n")).await?;
    wait_for(shell, "kubectl -n shop get secrets -o name | xargs", "secret/removed secret/web").await?;
    let uid = shell.one("kubectl -n shop get secret web -o jsonpath='{.metadata.uid}'").await?;

    add_application(bed, shell, &shown).await?;
    wait_for(shell, "kubectl -n shop get secret removed", "NotFound").await?;
    refresh(shell).await?;
    wait_for(shell, &format!("{APPLICATIONS} secrets | xargs"), "secrets Synced Healthy").await?;

    let found = shell.one("kubectl -n shop get secret web -o jsonpath='{.metadata.uid} {.data.password}'").await?;
    ensure!(found == format!("{uid} Zmlyc3Q="), "{found}");
    shell.one("kubectl -n shop get configmap kubernetes-vault-written-secrets").await.map(drop)
}

async fn add_application(bed: &Testbed, shell: &Shell, shown: &str) -> Result<()> {
    let mut application: Value = serde_yaml::from_str(shown)?;
    application["spec"]["source"]["repoURL"] = json!(shell.one("printf file://$REPO").await?);
    let path = file(bed, "application.json", &application.to_string())?;
    bed.kubectl(&["apply", "-f", &path]).await?;
    wait_for(shell, &format!("kubectl get -f {path} | xargs"), " Synced Healthy").await
}

/// Argo CD removes the annotation after its comparison.
async fn refresh(shell: &Shell) -> Result<()> {
    shell.one("kubectl -n argocd annotate applications --all argocd.argoproj.io/refresh=hard").await?;
    wait_for(shell, &format!("{APPLICATIONS} -o json | grep -c argoproj.io/refresh"), "0").await
}
