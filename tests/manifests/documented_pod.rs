//! The docs show one complete pod. It runs after the README's installation, under Pod Security `restricted`.

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::{Case, file};
use crate::helpers::pages::page;
use crate::helpers::shell::Shell;

pub(crate) const ALL: &[(&str, Case)] = &[("all_pages_show_the_same_pod", |_| async { same_pod() }.boxed_local())];

/// The blocks of YAML with init containers.
fn pods(name: &str) -> Result<Vec<String>> {
    let page = page(name)?;
    let blocks = page.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next());
    Ok(blocks.filter(|block| block.contains("initContainers:")).map(str::to_owned).collect())
}

fn same_pod() -> Result<()> {
    let readme = pods("README.md")?;
    ensure!(readme.len() == 1, "the README has {} pods", readme.len());
    for name in ["docs/applications.md", "docs/keep.md"] {
        ensure!(pods(name)?.iter().all(|pod| *pod == readme[0]), "{name} shows another pod than the README");
    }
    Ok(())
}

/// Needs the README's installation.
pub(crate) async fn run(bed: &Testbed, shell: &Shell<'_>) -> Result<()> {
    const LABEL: &str = "kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce";
    let pod = pods("README.md")?.pop().context("the README has no pod")?;
    let path = file(bed, "pod.yaml", &pod.replace("registry.example/", "localhost/"))?;
    shell.one(&format!("{LABEL}=restricted")).await?;
    let applied = shell.one(&format!("kubectl apply --validate=strict -f '{path}'")).await;
    shell.one(&format!("{LABEL}-")).await?;
    applied?;
    for (container, line) in [("app", "hello from Vault"), ("keep", "Renewed the token")] {
        let has_logged = || async {
            // There is no log before the container has started.
            Ok(bed.logs("default", "sample", container).unwrap_or_default().contains(line).then_some(()))
        };
        poll_until(line, LIMIT, has_logged).await?;
    }
    shell.one("kubectl wait --for=condition=Ready pod/sample && kubectl delete pod sample").await.map(drop)
}
