//! `lint` with the real Helm and Kustomize, and the warnings for what it was not asked to check.

mod cluster;
mod findings;
mod patches;
mod recipes;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use support::pages::block;
use support::paths::repository;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::remove_release;
use crate::helpers::pages::{shows, steps};
use crate::helpers::shell::Shell;
use crate::rotation::{SECRET, STAY, apply, template, with_installation, workload};

testbed::cases! {
    #[pages("README.md", "docs/lint.md", "docs/find-old-secrets.md", PAGE)]
    #[slow] Cluster: lint_makes_a_chart_work_at_the_first_attempt = first_attempt,
    #[pages("docs/upgrading.md")]
    #[short] Cluster: lint_lists_what_a_cluster_would_refuse = cluster::each_fault,
    #[pages(PAGE)]
    #[slow] Cluster: installed_client_finds_an_old_secret_and_checks_a_chart = installed_client,
    #[pages(PAGE)]
    Cluster: lint_refuses_in_helm_with_the_cause = without_pods,
    #[pages(PAGE)]
    #[slow] Cluster: lint_patches_give_the_result_of_fix = patches::equal_fix,
    #[gate] NoServer: lint_prints_the_example_of_each_code = findings::examples,
}

const PAGE: &str = "docs/helm-charts.md";
const PASSWORD: &str = r#"k3$X"y/9#z\"#;
const FLAGS: &str = "-n shop --values blog.yaml --post-renderer kubernetes-vault \
    --post-renderer-args=--approle=shop.blog --post-renderer-args=--values=blog.yaml";

/// Runs its arguments with a socket as their standard error, as Node.js does.
const WITH_SOCKET: &str = r#"use Socket; socketpair(R, W, AF_UNIX, SOCK_STREAM, 0); open(STDERR, ">&W");
    $code = system(@ARGV); shutdown(W, 1); print <R>; exit($code != 0)"#;

/// With the page's values, and the fixture as its chart.
async fn shell_with_chart(bed: &Testbed) -> Result<Shell> {
    let shell = Shell::new(bed, true)?;
    let values = file(bed, "blog.yaml", &block(PAGE, "values")?)?;
    let root = repository().display().to_string();
    shell.one(&format!("cp {values} blog.yaml && ln -s {root}/helm-plugin .")).await?;
    shell.one(&format!("APP_CHART={root}/tests/fixtures/blog-chart")).await?;
    Ok(shell)
}

async fn first_attempt(bed: &Testbed) -> Result<()> {
    let shell = shell_with_chart(bed).await?;
    let result = async {
        let administrator = Shell::new(bed, true)?;
        administrator.all(&steps("README.md", "install")?).await?;
        administrator.one("kubectl create namespace shop && add-application values.yaml shop blog").await?;
        shell.one(&format!("vault kv put secret/shop/blog admin=one root=two 'database={PASSWORD}'")).await?;
        recipes::least_privileges(&shell).await?;
        recipes::keys_exist(bed, &shell).await?;
        shell.all(&steps(PAGE, "post-renderer")?).await?;
        shows(PAGE, "post-renderer-output", &shell.one("kubectl -n shop get deployment blog -o yaml").await?)?;

        wait_for(&shell, "logs hook -c app", "blog two").await?;
        let url = "mysql://blog:k3%24X%22y%2F9%23z%5C@db";
        let quoted = r#""k3$X\"y/9#z\\""#;
        let all = format!("one {url} {url} {PASSWORD} password: {quoted} [client] password={quoted} first-rule");
        wait_for(&shell, "logs deployment/blog -c app", &all).await?;

        recipes::users_of_a_secret(&shell).await?;
        recipes::existing_secret(&shell).await?;
        follows_edits(&shell).await?;
        warns_of_pods_without_lint(bed, &shell).await?;

        let printed = shell.one("! helm upgrade blog \"$APP_CHART\" -n shop --reuse-values").await?;
        ensure!(printed.contains("still reads configmap/blog, and this update removes our label"), "{printed}");
        Ok(())
    };

    let result = result.await;
    bed.kubectl(&["delete", "--ignore-not-found", "namespace", "shop"]).await?;
    bed.vault()?.delete("sys/policies/acl/shop.blog").await?;
    result.and(remove_release(bed).await)
}

async fn follows_edits(shell: &Shell) -> Result<()> {
    let upgrade =
        async |rule: &str| shell.one(&format!("helm upgrade blog \"$APP_CHART\" {FLAGS} --set 'rule={rule}'")).await;
    upgrade("second-rule").await?;
    wait_for(shell, "logs deployment/blog -c app", "second-rule").await?;
    upgrade("vault:secret/shop/blog#root").await?;
    wait_for(shell, "get events --field-selector reason=EditNotApplied", "Restart the pod").await?;

    let generation = shell.one("kubectl -n shop get deployment blog -o jsonpath={.metadata.generation}").await?;
    ensure!(generation == "1", "the pod was replaced");
    Ok(())
}

async fn warns_of_pods_without_lint(bed: &Testbed, shell: &Shell) -> Result<()> {
    let pod = |name: &str, metadata: Value, argument: &str| {
        let container = json!({"name": "app", "image": "busybox", "command": ["echo", argument]});
        let mut pod =
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}});
        pod["metadata"]["name"] = json!(name);
        pod["spec"]["restartPolicy"] = json!("Never");
        pod
    };

    let items = [
        pod("unlabelled", json!({"annotations": {"pod.boostport.com/vault-resolve": "secret/db"}}), ""),
        pod("flag", json!({"labels": {"pod.boostport.com/vault-approle": "shop.blog"}}), "--key=${vault:secret/a#k}"),
    ];
    let list = file(bed, "pods.json", &json_stream(&items))?;
    bed.kubectl(&["-n", "shop", "create", "-f", &list]).await?;
    wait_for(shell, "get events --field-selector reason=PodNotInjected", "pod/unlabelled").await?;
    wait_for(shell, "get pod flag -o jsonpath={.status.initContainerStatuses}", "write $(NAME) in the argument")
        .await?;

    // The cluster's copies have the policy's changes, and the annotation of kubectl.
    let found = shell.one("kubectl -n shop get all,secrets,configmaps -o yaml | kubernetes-vault lint || true").await?;
    let errors: Vec<&str> = found.split("error[").skip(1).collect();
    ensure!(
        errors.len() == 3
            && errors.iter().all(|error| error.contains("shop/flag") || error.contains("shop/unlabelled")),
        "{found}"
    );
    Ok(())
}

async fn wait_for(shell: &Shell, command: &str, text: &str) -> Result<()> {
    poll_until(text, LIMIT, || async {
        Ok(shell
            .one(&format!("kubectl -n shop {command}"))
            .await
            .ok()
            .filter(|printed| printed.contains(text))
            .map(drop))
    })
    .await
}

/// `make test-install` and `make test-release` run this with their client.
async fn installed_client(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        let mut pod = template("web", "approle", &STAY);
        pod["metadata"]["annotations"] = json!({});
        apply(bed, &[workload("Deployment", &pod, json!({}))]).await?;
        shell
            .one(&format!("kubernetes-vault secrets -n rotation --wait 100s && vault kv patch {SECRET} colour=new"))
            .await?;

        let printed = shell.one("kubectl vault-secrets -n rotation; test $? = 1").await?;
        ensure!(printed.contains("COLOUR has version"), "{printed}");
        without_pods(bed).await
    })
    .await
}

async fn without_pods(bed: &Testbed) -> Result<()> {
    let shell = shell_with_chart(bed).await?;
    shell.one("helm plugin install ./helm-plugin").await?;

    let template = format!("helm template blog \"$APP_CHART\" {FLAGS}");
    let refused = format!("{template} --set rule=vault:secret/a");
    let with_socket = format!("! perl -e '{WITH_SOCKET}' {refused}");
    for command in [format!("! {refused}"), format!("! {refused} > log 2>&1 && cat log"), with_socket] {
        let printed = shell.one(&command).await?;
        if !command.contains("perl") {
            shows(PAGE, "refused-output", &printed)?;
        }

        ensure!(printed.contains("(blog/templates/objects.yaml): ConfigMap blog, key blog.conf"), "{printed}");
        ensure!(
            printed.contains("error[malformed]: The reference is invalid") && !printed.contains("apiVersion"),
            "{printed}"
        );
    }

    let without_values = template.replace(" --post-renderer-args=--values=blog.yaml", "");
    let printed = shell.one(&format!("! {without_values}")).await?;
    ensure!(printed.contains("unchecked[no-values]") && !printed.contains("apiVersion"), "{printed}");

    let printed = shell.one(&format!("! {template} --post-renderer-args=--typo")).await?;
    ensure!(printed.contains("unexpected argument '--typo'"), "{printed}");

    shell.one("mkdir empty && cp \"$APP_CHART/Chart.yaml\" empty").await?;

    shell
        .one(&format!("helm install empty empty {FLAGS} -n default && helm uninstall empty -n default"))
        .await
        .map(drop)
}
