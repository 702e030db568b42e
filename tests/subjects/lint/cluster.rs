//! `lint --cluster`, with faults that no policy has refused.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;

const NAMESPACE: &str = "before-upgrade";

const OBJECTS: &str = include_str!("cluster.yaml");

pub(super) async fn each_fault(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.one(&format!("kubectl apply --server-side -f {}", file(bed, "cluster.yaml", OBJECTS)?)).await?;

    let result = check(&shell).await;
    bed.kubectl(&["delete", "--wait=false", "namespace", NAMESPACE]).await?;
    result
}

async fn check(shell: &Shell) -> Result<()> {
    let command = steps("docs/upgrading.md", "first")?.join("\n");
    let findings = poll_until("the report of the pod", LIMIT, || async {
        let report: Value = serde_json::from_str(&shell.one(&format!("{command} -o json; test $? = 1")).await?)?;
        let findings = report["findings"].as_array().into_iter().flatten();
        let own = findings.filter(|finding| finding["object"]["namespace"] == NAMESPACE);

        let mut found = Vec::from_iter(own.map(|one| json!([one["object"]["name"], one["severity"], one["code"]])));
        found.sort_by_key(Value::to_string);
        Ok(found.iter().any(|one| one[2] == "reported").then_some(found))
    })
    .await?;

    let expected = json!([
        ["depends-on-values", "advice", "no-pod"],
        ["depends-on-values", "note", "depends-on-value"],
        ["depends-on-values", "note", "depends-on-value"],
        ["from-helm", "advice", "unread-object"],
        ["from-helm", "error", "not-marked"],
        ["in-argument", "error", "unresolved-field"],
        ["needs-values", "advice", "no-pod"],
        ["needs-values", "unchecked", "no-encoding"],
        ["pull", "error", "other-reader"],
        ["tls", "advice", "unread-object"],
        ["warned", "error", "reported"],
        ["with-invalid-option", "error", "refused-pod"],
        ["with-tls", "error", "other-reader"],
    ]);
    ensure!(json!(findings) == expected, "{}", json!(findings));

    let printed = shell.one(&format!("kubernetes-vault lint --cluster -n {NAMESPACE}; test $? = 1")).await?;
    ensure!(
        printed.contains(&format!("--> Pod {NAMESPACE}/warned, its pods")) && !printed.contains("CANARY"),
        "{printed}"
    );

    // Only lint sees the reference in the Secret of a pod without the label.
    let printed = shell.one(&format!("kubernetes-vault secrets -n {NAMESPACE} --prove; test $? = 1")).await?;
    let words =
        format!("  {NAMESPACE}/Pod/of-others\nTo check them, run: kubernetes-vault lint --cluster -n {NAMESPACE}");
    ensure!(printed.contains(&words), "{printed}");
    Ok(())
}
