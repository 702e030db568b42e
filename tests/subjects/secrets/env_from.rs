//! `env-from` with real pods: through `lint --fix`, and with the lines that it prints.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use crate::helpers::clusters::file;
use crate::helpers::shell::Shell;
use crate::rotation::{SECRET, template, with_installation, workload};

const SHOW: [&str; 3] = ["sh", "-c", "env | sort; trap exit TERM; sleep 3600 & wait"];

pub(super) async fn each_key(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        let keys = "data=one on=two a.b=three 'not a name=four'";
        shell.one(&format!("vault kv put {SECRET}/whole {keys}")).await?;

        let command = "kubernetes-vault env-from secret/data/rotation/default/whole --name whole -n rotation";
        let printed = shell.one(&format!("{command}; test $? = 1")).await?;
        ensure!(printed.contains("\"not a name\"") && !printed.contains("kind:"), "{printed}");

        let command = format!("{command} --except 'not a name' > secret.yaml 2> lines.yaml");
        roll_out(bed, shell, &command).await?;
        for name in ["fixed", "typed"] {
            let printed = shell.one(&format!("kubectl -n rotation logs deployment/{name} -c app")).await?;
            ensure!(["data=one", "on=two"].iter().all(|line| printed.lines().any(|one| one == *line)), "{printed}");
        }

        // A restart brings the new version, and not the new key.
        shell
            .one(&format!("vault kv patch {SECRET}/whole ADDED=five && kubectl -n rotation rollout restart deployment"))
            .await?;
        wait_for_rollouts(shell).await?;
        let printed = shell.one("kubernetes-vault secrets -n rotation; test $? = 1").await?;
        ensure!(printed.matches("the pod lacks the key ADDED of version 2").count() == 2, "{printed}");

        roll_out(bed, shell, &command).await
    })
    .await
}

async fn roll_out(bed: &Testbed, shell: &Shell, command: &str) -> Result<()> {
    shell.one(command).await?;
    let lines: Value = serde_yaml::from_str(&shell.one("cat lines.yaml").await?)?;

    let [fixed, typed] = ["fixed", "typed"].map(|name| {
        let mut pod = template(name, "approle", &SHOW);
        let is_typed = name == "typed";
        pod["metadata"]["annotations"] = if is_typed { lines["metadata"]["annotations"].clone() } else { json!({}) };

        let printed = &lines["spec"]["containers"][0];
        let own = &mut pod["spec"]["containers"][0];
        own["envFrom"] = printed["envFrom"].clone();
        own["env"] = if is_typed { printed["env"].clone() } else { json!([]) };
        file(bed, &format!("{name}.json"), &workload("Deployment", &pod, json!({})).to_string())
    });

    let fix = format!("kubernetes-vault lint --fix --approle a -n rotation secret.yaml {}", fixed?);
    shell.one(&format!("{fix} | kubectl -n rotation apply -f - -f {}", typed?)).await?;
    wait_for_rollouts(shell).await?;
    shell.one("kubernetes-vault secrets -n rotation --wait 100s").await.map(drop)
}

async fn wait_for_rollouts(shell: &Shell) -> Result<()> {
    shell.one("kubectl -n rotation rollout status deployment/fixed deployment/typed").await.map(drop)
}
