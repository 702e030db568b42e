//! The pods that the docs show. The written-out one runs after the trial of docs/other-installations.md, under Pod Security
//! `restricted`.

use anyhow::{Context as _, Result, ensure};
use support::pages::block;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::pages::{OTHER, page};
use crate::helpers::shell::Shell;

testbed::cases! {
    #[pages("README.md")]
    NoServer: the_readme_shows_the_pod_that_it_applies = readme_pod,
    #[pages("docs/rotating-credentials.md")]
    NoServer: tutorial_shows_the_manifest_that_it_applies = tutorial_manifest,
}

fn yaml_blocks(text: &str) -> impl Iterator<Item = &str> {
    text.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next())
}

/// The README leaves lines out, and changes none.
fn readme_pod() -> Result<()> {
    let (readme, example) = (page("README.md")?, page("charts/kubernetes-vault/examples/hello.yaml")?);
    let mut applied = example.lines();
    for line in yaml_blocks(&readme).next().context("the README has no pod")?.lines() {
        ensure!(applied.any(|other| other == line), "examples/hello.yaml lacks the README's line {line:?}");
    }
    Ok(())
}

fn tutorial_manifest() -> Result<()> {
    let example = page("charts/kubernetes-vault/examples/orders.yaml")?;
    let applied = example.lines().skip_while(|line| line.starts_with('#'));
    let shown = block("docs/rotating-credentials.md", "manifest")?;

    ensure!(shown.lines().eq(applied), "the tutorial differs from examples/orders.yaml");
    Ok(())
}

/// Needs the trial's installation.
pub(crate) async fn run(bed: &Testbed, shell: &Shell) -> Result<()> {
    const LABEL: &str = "kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce";

    let pod = block(OTHER, "pod")?;
    let path = file(bed, "pod.yaml", &pod.replace("registry.example/", "localhost/"))?;
    shell.one(&format!("{LABEL}=restricted")).await?;

    let applied = shell.one(&format!("kubectl apply --validate=strict -f '{path}'")).await;
    shell.one(&format!("{LABEL}-")).await?;
    applied?;

    for (container, line) in [("app", "hello from Vault"), ("keep", "Vault accepts the token")] {
        let has_logged = || async {
            // There is no log before the container has started.
            Ok(bed.logs("default", "sample", container).unwrap_or_default().contains(line).then_some(()))
        };
        poll_until(line, LIMIT, has_logged).await?;
    }

    shell.one("kubectl wait --for=condition=Ready pod/sample && kubectl delete pod sample").await.map(drop)
}
