//! One manifest with `~/` gets the values of the chart's store, and `secrets` compares it with that store.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, template, with_installation};

const NAME: &str = "rotation/default";
const LOGINS: [&str; 2] = ["approle", "role"];
const COMMAND: [&str; 3] =
    ["sh", "-c", "trap exit TERM; echo $COLOUR $TEXT $(cat /vault/secrets/colour /copy/colour); sleep 3600 & wait"];

/// Both logins may read both stores, so only the chart's value decides.
const ADD_STORE: &str = r#"vault secrets enable -path=teams/staging kv-v2 &&
    until vault kv put teams/staging/rotation/default colour=green; do :; done &&
    for policy in rotation.default kubernetes-vault-applications; do
      { vault policy read $policy && echo 'path "teams/staging/data/*" { capabilities = ["read"] }'; } > policy.hcl &&
        vault policy write $policy policy.hcl || exit
    done"#;

pub(super) async fn each(bed: &Testbed) -> Result<()> {
    let result = with_installation(bed, async |shell| {
        shell.one(ADD_STORE).await?;
        // The client must read a List, and kubectl gets the same objects as a stream.
        let release = json!({"apiVersion": "v1", "kind": "List", "items": objects()});
        shell.one(&format!("cat > release.json <<'END'\n{release}\nEND")).await?;
        shell.one(&format!("cat > stream.json <<'END'\n{}\nEND", json_stream(&objects()))).await?;

        for (store, colour, other) in [("secret", "red", "teams/staging"), ("teams/staging", "green", "secret")] {
            set_store(shell, store).await?;
            shell.one(&format!("kubectl -n {NAMESPACE} create -f stream.json")).await?;
            for pod in LOGINS {
                let log = format!(
                    "kubectl -n {NAMESPACE} logs {pod} -c app | grep -x '{colour} is:{colour} {colour}in:{colour}'"
                );
                poll_until(&log, LIMIT, async || Ok(shell.one(&log).await.ok())).await?;
            }

            judges(shell, store, other).await?;
            shell.one(&format!("kubectl -n {NAMESPACE} delete -f stream.json")).await?;
        }

        secrets(shell, "'~/rotation/default'", 2, "in place of ~").await?;
        secrets(shell, "-f release.json", 2, "Add --store MOUNT").await
    });
    result.await.and(bed.vault()?.delete("sys/mounts/teams/staging").await)
}

/// The API server needs a moment to use the changed policies.
async fn set_store(shell: &Shell, store: &str) -> Result<()> {
    let upgrade = "helm upgrade kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --reuse-values";
    shell.one(&format!("{upgrade} --set installation.store={store}")).await?;

    let create = format!("kubectl -n {NAMESPACE} create -f stream.json --dry-run=server -o yaml");
    // Each of the two pods has an init container and a sidecar.
    let admitted = format!("{create} | grep -c 'value: {store}$' | grep -x 4");
    poll_until(&admitted, LIMIT, async || Ok(shell.one(&admitted).await.ok())).await.map(drop)
}

async fn judges(shell: &Shell, store: &str, other: &str) -> Result<()> {
    secrets(shell, &format!("{store}/{NAME} --prove --wait 100s"), 0, "2 of 2 pods are proven").await?;
    secrets(shell, &format!("{other}/{NAME} --prove"), 1, "No selected pod").await?;
    secrets(shell, &format!("-f release.json --store {store} --prove"), 0, "Proven").await?;

    shell.one(&format!("vault kv put {store}/{NAME} colour=blue")).await?;
    secrets(shell, &format!("{store}/{NAME}"), 1, "has version 1, and Vault has 2").await?;

    shell.one(&format!("vault kv put {store}/{NAME} other=blue")).await?;
    secrets(shell, &format!("{store}/{NAME}"), 1, "has no key colour").await?;
    secrets(shell, &format!("-f release.json --store {store}"), 1, "has no key colour").await
}

async fn secrets(shell: &Shell, arguments: &str, code: u8, words: &str) -> Result<()> {
    let printed = shell.one(&format!("kubernetes-vault secrets -n {NAMESPACE} {arguments}; test $? = {code}")).await?;
    ensure!(printed.contains(words), "{arguments}: {printed}");
    Ok(())
}

fn objects() -> Vec<Value> {
    let data = json!({"colour": format!("in:${{vault:~/{NAME}#colour}}")});
    let mut objects =
        vec![json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "copy"}, "data": data})];

    for login in LOGINS {
        let mut pod = template(login, login, &COMMAND);
        pod["apiVersion"] = json!("v1");
        pod["kind"] = json!("Pod");
        pod["metadata"]["name"] = json!(login);
        pod["metadata"]["annotations"] = json!({
            "pod.boostport.com/vault-secret-files": format!("colour=~/{NAME}#colour"),
            "pod.boostport.com/vault-resolve": "configmap/copy",
            "pod.boostport.com/vault-keep": "true",
        });

        pod["spec"]["volumes"] = json!([{"name": "copy", "configMap": {"name": "copy"}}]);
        pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "copy", "mountPath": "/copy"}]);
        pod["spec"]["containers"][0]["env"] = json!([
            {"name": "COLOUR", "value": format!("vault:~/{NAME}#colour")},
            {"name": "TEXT", "value": format!("is:${{vault:~/{NAME}#colour}}")},
        ]);
        objects.push(pod);
    }

    objects
}
