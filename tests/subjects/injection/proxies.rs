//! The warning for a mesh's proxy that would wait for one of our variables.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::label_removal::workload;
use super::missing_label::create;
use super::{Release, container, from_file, named, pod};
use crate::helpers::LIMIT;

const FOR_ALL: (&str, &str) = ("secret-env", "# A comment\nPASSWORD=secret/a#k");

fn with_proxy(options: &[(&str, &str)], env: &[(&str, &str)]) -> Value {
    pod(options, json!({"containers": [container("app", &[]), container("istio-proxy", env)]}))
}

pub(super) async fn warned(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "proxies").await?;

    let tuned = with_proxy(&[FOR_ALL], &[]);
    let deployment = workload("Deployment", &tuned);
    let is_active = async || Ok((create(bed, &release.namespace, &deployment).await? != "passed").then_some(()));
    poll_until("the warning", LIMIT, is_active).await?;

    let mut not_native = tuned.clone();
    not_native["metadata"]["annotations"]["sidecar.istio.io/nativeSidecar"] = json!("false");
    for (template, words) in [
        (tuned.clone(), "vault-containers"),
        (with_proxy(&[FOR_ALL, ("containers", "app, istio-proxy")], &[]), "vault-containers"),
        (with_proxy(&[("secret-env", "istio-proxy/A=secret/a#k")], &[]), "vault-containers"),
        (with_proxy(&[], &[("A", "vault:secret/a#k")]), "vault-containers"),
        (with_proxy(&[FOR_ALL, ("containers", "app")], &[]), "passed"),
        (with_proxy(&[("secret-env", "app/A=secret/a#k")], &[("A", "vault:8200")]), "passed"),
        (pod(&[FOR_ALL], json!({})), "passed"),
        (not_native, "passed"),
    ] {
        let result = create(bed, &release.namespace, &workload("Deployment", &template)).await?;
        ensure!(result.contains(words) && !result.starts_with("refused"), "{template}: {result}");
    }

    // A proxy that starts after the init container works, and keeps its variable.
    let mut stored = release.accepted(&tuned).await?;
    let proxy = named(&stored["spec"]["containers"], "istio-proxy").clone();
    ensure!(proxy["env"] == json!([from_file("istio-proxy", "PASSWORD")]), "{proxy}");
    ensure!(create(bed, &release.namespace, &tuned).await? == "passed");

    // Istio's webhook moves it to the front.
    stored["spec"]["containers"] = json!([stored["spec"]["containers"][0]]);
    stored["spec"]["initContainers"] = json!([proxy, stored["spec"]["initContainers"][0]]);
    let result = create(bed, &release.namespace, &stored).await?;
    ensure!(result.contains("vault-containers") && !result.starts_with("refused"), "{result}");
    Ok(())
}
