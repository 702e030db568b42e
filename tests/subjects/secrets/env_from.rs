//! `env-from` with real pods: in a manifest, through `lint --fix`, and with the lines that it prints.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;
use crate::rotation::{SECRET, template, with_installation, workload};

const SHOW: [&str; 3] = ["sh", "-c", "env | sort; trap exit TERM; sleep 3600 & wait"];

const MANIFEST: &str = r#"apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: rotation}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web, pod.boostport.com/vault-approle: rotation.default}
      annotations:
        pod.boostport.com/vault-secret-env: |
          LATER=secret/rotation/default/web#LATER optional
    spec:
      containers:
        - name: app
          image: busybox
          command: [sh, -c, "echo; env; echo end; trap exit TERM; sleep 3600 & wait"]
"#;

const PEM: &str = "-----BEGIN KEY-----\nMIIB+k3/Xy9z\n-----END KEY-----\n";

/// A service with 25 keys gains one, and then has one renamed. Each release is undone.
pub(super) async fn revisions(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        let path = format!("{SECRET}/web");
        let update = steps("docs/references.md", "env-from")?.join("\n").replace("secret/shop/web", &path);
        let release = async |change: &str| {
            shell.one(&format!("{change} && {update}")).await?;
            variables_of_new_pod(shell).await
        };
        let undo = async |first: &str| {
            shell.one(&format!("{first} && kubectl -n rotation rollout undo deployment/web")).await?;
            variables_of_new_pod(shell).await
        };

        shell.one(&format!("cp {} deployment.yaml", file(bed, "web.yaml", MANIFEST)?)).await?;
        let keys = String::from_iter((1..=22).map(|number| format!("KEY_{number}=k{number}+ ")));
        let first = release(&format!("vault kv put {path} {keys} EMPTY= PEM='{PEM}'")).await?;
        for line in ["\nKEY_1=k1+\n", "\nKEY_22=k22+\n", "\nEMPTY=\n", &format!("\nPEM={PEM}\n")] {
            ensure!(first.contains(line) && !first.contains("LATER"), "no {line:?} in {first}");
        }
        shell.one("test $(wc -l < deployment.yaml) -le 50 && kubernetes-vault secrets -n rotation").await?;

        ensure!(release(&format!("vault kv patch {path} ADDED=a")).await?.contains("ADDED=a\n"));
        ensure!(!undo("true").await?.contains("ADDED"));

        let renamed = release(&format!("vault kv put {path} {keys} RENAMED= PEM='{PEM}' LATER=b")).await?;
        ensure!(renamed.contains("\nRENAMED=\n") && renamed.contains("\nLATER=b\n") && !renamed.contains("\nEMPTY="));
        ensure!(undo(&format!("vault kv rollback -version=1 {path}")).await?.contains("\nEMPTY=\n"));
        Ok(())
    })
    .await
}

async fn variables_of_new_pod(shell: &Shell) -> Result<String> {
    shell.one("kubectl -n rotation rollout status deployment/web").await?;
    let newest =
        "kubectl -n rotation get pods -o json | jq -r '.items[].metadata | select(.deletionTimestamp | not).name'";

    poll_until("the variables", LIMIT, || async {
        let printed = shell.one(&format!("kubectl -n rotation logs $({newest}) -c app")).await;
        Ok(printed.ok().filter(|printed| printed.trim_end().ends_with("\nend")))
    })
    .await
}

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
