//! `--patches` with the real Kustomize, and the command of the plugin for Argo CD.

use anyhow::{Context as _, Result, ensure};
use regex::Regex;
use serde_json::Value;
use support::installation::controller::documents;
use testbed::Testbed;

use super::{PAGE, shell_with_chart};
use crate::helpers::clusters::file;
use crate::helpers::pages::{shows, steps};
use crate::helpers::shell::Shell;

/// A strategic merge patch would damage each of these objects.
const LISTS: &str = include_str!("lists.yaml");

pub(super) async fn equal_fix(bed: &Testbed) -> Result<()> {
    let shell = shell_with_chart(bed).await?;
    shell.one("helm template blog \"$APP_CHART\" --values blog.yaml > all.yaml").await?;
    compare(&shell, &steps(PAGE, "patches")?.join("\n")).await?;
    shows(PAGE, "patches-output", &shell.one("cat kustomization.yaml").await?)?;
    argo_plugin(bed, &shell).await?;

    shell.one(&format!("cp {} all.yaml", file(bed, "lists.yaml", LISTS)?)).await?;
    compare(&shell, "kubernetes-vault lint --fix --approle shop.blog -n shop --patches all.yaml").await?;
    for name in ["ports", "rollout", "cluster"] {
        let renamed = file(bed, "lists.yaml", &LISTS.replace(&format!("name: blog-{name}"), "name: other"))?;
        let printed = shell.one(&format!("cp {renamed} all.yaml && ! kubectl kustomize .")).await?;
        ensure!(printed.contains(&format!("blog-{name}")), "{printed}");
    }
    Ok(())
}

async fn compare(shell: &Shell, print_patches: &str) -> Result<()> {
    shell.one(&format!("{{ {print_patches}; echo 'resources: [all.yaml]'; }} > kustomization.yaml")).await?;
    same_as_fix(shell, &shell.one("kubectl kustomize .").await?).await
}

async fn same_as_fix(shell: &Shell, manifests: &str) -> Result<()> {
    // Kubernetes reads this mode as an octal number, and our test's parser does not.
    let text = |text: &str| text.replace("0644", "420");
    // The patches leave the encodings to the init container.
    let encoding = Regex::new(" encode=(mysql|shell|yaml)")?;
    let objects = |manifests: &str| documents(&encoding.replace_all(&text(manifests), ""));

    let found = objects(manifests)?;
    let fixed =
        objects(&shell.one("kubernetes-vault lint --fix --approle shop.blog --no-values all.yaml 2>/dev/null").await?)?;
    for object in fixed {
        ensure!(found.contains(&object), "only --fix gives {object}, and not\n{manifests}");
    }

    Ok(())
}

async fn argo_plugin(bed: &Testbed, shell: &Shell) -> Result<()> {
    let plugin: Value = serde_yaml::from_str(&crate::helpers::pages::page("examples/argo-cd-plugin.yaml")?)?;
    let generate = &plugin["spec"]["generate"];
    let program = serde_json::from_value::<Vec<String>>(generate["command"].clone())?.join(" ");
    let script = file(bed, "generate.sh", generate["args"][0].as_str().context("no script")?)?;

    // Argo CD puts the namespace before the name of an Application outside of its own.
    let variables = "ARGOCD_APP_NAME=team_blog ARGOCD_APP_NAMESPACE=shop ARGOCD_ENV_APPROLE=shop.blog KUBE_VERSION=1.36.0 \
                     KUBE_API_VERSIONS=v1,apps/v1";
    let command = format!("(cd source && {variables} {program} \"$(cat {script})\" 2>/dev/null)");
    shell.one("cp -R \"$APP_CHART\" source && cat blog.yaml >> source/values.yaml").await?;
    same_as_fix(shell, &shell.one(&command).await?).await?;

    let hashed = "{kind: Secret, apiVersion: v1, metadata: {name: a}, stringData: {a: {{ sha256sum .Values.a }} }}";
    shell.one(&format!("echo '{hashed}' > source/templates/a.yaml && touch source/prod.yaml")).await?;
    shell
        .one(&format!("export ARGOCD_ENV_VALUES=prod.yaml && echo 'a: text' >> source/values.yaml && {command}"))
        .await?;
    shell.one(&format!("sed -i 's|^a: text|a: vault:secret/a#k|' source/values.yaml && ! {command}")).await?;

    // With an empty result, Argo CD would prune the whole application.
    shell.one(&format!("rm source/Chart.yaml && ! {command}")).await.map(drop)
}
