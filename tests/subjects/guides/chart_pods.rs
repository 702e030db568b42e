//! Pods that take their password from a Secret, as those of other people's charts do, in the README's installation.
//! `kind/charts.sh` tests what needs a real kubelet: owners and modes.

use anyhow::Result;
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::shell::Shell;

const SCRIPT: &str = "while :; do echo \"$PASSWORD $USER `cat /config/app.yaml`\"; sleep 0.2; done";

/// The namespace `shop` has the AppRole `shop.web`.
pub(crate) async fn run(bed: &Testbed, shell: &Shell) -> Result<()> {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {
        "password": "vault:secret/shop/web/db#password",
        "user": "it's",
        "config": "password: ${vault:secret/shop/web/db#password encode=json}",
    }});
    let pods = [
        pod("resolved", &[("resolve", "secret/db"), ("keep", "true"), ("refresh-interval", "1s")]),
        pod("refused", &[]),
        on_old_node(33),
        on_old_node(34),
    ];
    let items = [&[secret][..], &pods].concat();
    let path = file(bed, "chart.json", &json_stream(&items))?;
    shell.one(&format!("vault kv put secret/shop/web/db password=one && kubectl -n shop create -f '{path}'")).await?;

    wait_for_log(bed, "resolved", "one it's password: \"one\"\n").await?;
    shell.one("vault kv put secret/shop/web/db password='\"two'").await?;
    wait_for_log(bed, "resolved", "one it's password: \"\\\"two\"\n").await?;

    let remedy = "`pod.boostport.com/vault-resolve: secret/db`";
    poll_until("the refusal", LIMIT, || async {
        let status =
            bed.kubectl(&["get", "-n=shop", "pod", "refused", "-o=jsonpath={.status.initContainerStatuses}"]).await?;
        Ok(status.contains(remedy).then_some(()))
    })
    .await?;

    let explain = "kubectl -n kubernetes-vault exec service/kubernetes-vault -- kubernetes-vault explain pod";
    for (pod, words) in
        [("refused", "cannot be resolved"), ("on-33", "kubelet of its node"), ("on-34", "kubelet of its node")]
    {
        poll_until(words, LIMIT, || async {
            Ok(shell.one(&format!("{explain} shop/{pod} || true")).await?.contains(words).then_some(()))
        })
        .await?;
    }
    Ok(())
}

/// The kubelet of 1.33 would give `PASSWORD` no value, and that of 1.34 one in quotes.
fn on_old_node(minor: u32) -> Value {
    let mut pod = pod(&format!("on-{minor}"), &[("resolve", "secret/db")]);
    pod["metadata"]["annotations"]["testbed/kubelet-minor"] = json!(minor.to_string());
    pod
}

fn pod(name: &str, options: &[(&str, &str)]) -> Value {
    let annotations: Value =
        options.iter().map(|(option, value)| (format!("pod.boostport.com/vault-{option}"), *value)).collect();
    let variable =
        |name: &str, key: &str| json!({"name": name, "valueFrom": {"secretKeyRef": {"name": "db", "key": key}}});
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": name, "labels": {"pod.boostport.com/vault-approle": "shop.web"}, "annotations": annotations},
        "spec": {
            "terminationGracePeriodSeconds": 1,
            "containers": [{
                "name": "app", "image": "busybox", "command": ["sh", "-c", SCRIPT],
                "env": [variable("PASSWORD", "password"), variable("USER", "user")],
                "volumeMounts": [{"name": "config", "mountPath": "/config"}],
            }],
            "volumes": [{"name": "config", "secret": {"secretName": "db", "items": [{"key": "config", "path": "app.yaml"}]}}],
        },
    })
}

async fn wait_for_log(bed: &Testbed, pod: &str, text: &str) -> Result<()> {
    // There is no log before the container has started.
    poll_until(text, LIMIT, || async {
        Ok(bed.logs("shop", pod, "app").unwrap_or_default().contains(text).then_some(()))
    })
    .await
}
