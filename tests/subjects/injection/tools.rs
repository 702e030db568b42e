//! kubectl, Helm and a server-side apply, as Flux sends it, each fail for a slip, and leave the working workload as it is.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::label_removal::workload;
use super::missing_label::wait_for;
use super::old_faults::faults;
use super::{Release, from_secret, pod};
use crate::helpers::clusters::file;
use crate::helpers::helm::done;

const NAMESPACE: &str = "--namespace=shared-tools";

#[derive(Clone, Copy, Debug)]
enum Tool {
    Kubectl,
    Flux,
    Helm,
}

pub(super) async fn refuse_slips(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "tools").await?;

    wait_for(bed, &release.namespace, &faults()[0].0, "refused").await?;

    let reads_secret = json!({"containers": [{"name": "app", "image": "app:1", "env": [from_secret("A", "db")]}]});
    let working = workload("Deployment", &pod(&[("resolve", "secret/db")], reads_secret));
    let mut without_flags = working.clone();
    without_flags["spec"]["template"]["metadata"] = json!({"labels": {"app": "web"}});

    // These slips define the variable in another way, which kubectl cannot merge.
    let mut slips = faults();
    for (deployment, _) in &mut slips {
        deployment["spec"]["template"]["spec"]["containers"][0]["env"][0]["name"] = json!("B");
    }
    slips.push((without_flags, "still reads secret/db"));

    for tool in [Tool::Kubectl, Tool::Flux, Tool::Helm] {
        apply(bed, tool, &working).await?;
        for (deployment, words) in &slips {
            ensure_refused(bed, tool, deployment, words).await?;
        }

        let generation =
            bed.kubectl(&["get", "deployment/web", NAMESPACE, "-o=jsonpath={.metadata.generation}"]).await?;
        ensure!(generation == "1", "{tool:?} has changed the workload");
        bed.kubectl(&["delete", "deployment/web", NAMESPACE]).await?;
    }

    // Helm gives a hook no label. The other tools apply what `helm template` prints.
    let data = json!({"k": "${vault:secret/shop/db#password}"});
    for (tool, metadata) in [
        (Tool::Helm, json!({"name": "db"})),
        (Tool::Helm, json!({"name": "db", "annotations": {"helm.sh/hook": "pre-upgrade"}})),
        (Tool::Kubectl, json!({"name": "db", "labels": {"helm.sh/chart": "web-1.0.0"}})),
        (Tool::Flux, json!({"name": "db", "labels": {"helm.sh/chart": "web-1.0.0"}})),
    ] {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data});
        ensure_refused(bed, tool, &secret, "--post-renderer").await?;
    }
    done(bed, &["uninstall", "web", NAMESPACE]).await.map(drop)
}

async fn ensure_refused(bed: &Testbed, tool: Tool, object: &Value, words: &str) -> Result<()> {
    let error = apply(bed, tool, object).await.err().map(|error| format!("{error:#}"));
    ensure!(error.as_ref().is_some_and(|error| error.contains(words)), "{tool:?} with {object}: {error:?}");
    Ok(())
}

async fn apply(bed: &Testbed, tool: Tool, object: &Value) -> Result<String> {
    std::fs::create_dir_all(bed.directory().join("slips/templates"))?;
    let chart =
        file(bed, "slips/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}")?.replace("/Chart.yaml", "");
    let path = file(bed, "slips/templates/object.yaml", &serde_yaml::to_string(object)?)?;

    match tool {
        Tool::Kubectl => bed.kubectl(&["apply", NAMESPACE, "-f", &path]).await,
        Tool::Flux => {
            let manager = "--field-manager=kustomize-controller";
            bed.kubectl(&["apply", "--server-side", "--force-conflicts", manager, NAMESPACE, "-f", &path]).await
        }
        Tool::Helm => done(bed, &["upgrade", "--install", "web", &chart, NAMESPACE]).await,
    }
}
