//! The real controller and executor of Argo Workflows run the step of docs/references.md.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::postgres::Postgres;
use testbed::Testbed;

use super::{install, wait_for};
use crate::rotation::{SECRET, apply, with_installation};

/// The quote would break the JSON of `ARGO_TEMPLATE`.
const PASSWORD: &str = "CANARY\"1";
const TITLE: &str = "Use ${vault:secret/rotation/default#password} here";
/// Argo's init container has written its `ARGO_TEMPLATE` to this file.
const PRINT: &str = "cat /var/run/argo/template && echo && env && head -v /vault/secrets/* 2>&1; true";

pub(super) async fn steps(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 3_600).await?;
    let result = with_installation(bed, async |shell| {
        install(shell, "argo", "argo-workflows.yaml").await?;
        shell.one(&format!("vault kv put {SECRET} 'password={PASSWORD}' colour=crimson")).await?;
        shell
            .one("kubectl -n rotation create role executor --verb=create,patch --resource=workflowtaskresults")
            .await?;
        shell
            .one("kubectl -n rotation create rolebinding executor --role=executor --serviceaccount=rotation:default")
            .await?;
        apply(bed, &[workflow()?]).await?;
        wait_for(shell, "kubectl -n rotation get workflow", "Succeeded").await?;

        let log = async |step| shell.one(&format!("kubectl -n rotation logs -l step={step} -c main --tail=1000")).await;
        for step in ["plain", "sidecar"] {
            let printed = log(step).await?;
            for text in [format!("\nPASSWORD={PASSWORD}\n"), format!("<==\n{PASSWORD}"), format!("\nTITLE={TITLE}\n")] {
                ensure!(printed.contains(&text), "{step} lacks {text:?}: {printed}");
            }
            ensure!(printed.contains("\"container\"") && printed.matches("CANARY").count() == 2, "{printed}");
        }
        let elsewhere =
            log("other").await? + &shell.one("kubectl -n rotation get workflows,pods,events -o json").await?;
        ensure!(!elsewhere.contains("CANARY"), "another step or an object has the password");
        ensure!(postgres.created_users().await?.len() == 1);
        wait_for(shell, "vault list sys/leases/lookup/database/creds/app", "No value found").await?;
        Ok(())
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

fn workflow() -> Result<Value> {
    let text = block("docs/references.md", "template")?;
    let shown: Value =
        serde_yaml::from_str(&text.replace("shop.deploy", "rotation.default").replace("secret/shop/deploy", SECRET))?;
    let [plain, mut sidecar, mut other] = ["plain", "sidecar", "other"].map(|name| {
        let mut step = shown.clone();
        step["name"] = json!(name);
        step["metadata"]["labels"]["step"] = json!(name);
        step["container"]["command"][2] = json!(PRINT);
        step
    });

    let options = &mut sidecar["metadata"]["annotations"];
    options["pod.boostport.com/vault-keep"] = json!("true");
    options["pod.boostport.com/vault-secret-env"] =
        json!(format!("PASSWORD={SECRET}#password\nUSER=database/creds/app#username"));
    other["metadata"] = json!({"labels": {"step": "other"}});

    let step = |name| json!({"name": name, "template": name});
    let all = json!({"name": "all", "steps": [[step("sidecar"), step("plain"), step("deploy")], [step("other")]]});
    Ok(json!({
        "apiVersion": "argoproj.io/v1alpha1", "kind": "Workflow", "metadata": {"name": "release"},
        "spec": {
            "entrypoint": "all",
            "arguments": {"parameters": [{"name": "title", "value": TITLE}]},
            "templates": [all, shown, plain, sidecar, other],
        },
    }))
}
