//! The recipe for a leaked secret, with both logins and a refresh interval that the case does not outlast.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::pages::{RECOVERY, replaced, steps, wait_until_shown};
use crate::helpers::shell::Shell;
use crate::rotation::containers::add_static_role;
use crate::rotation::{NAMESPACE, SECRET, apply, template, with_installation, workload};

/// The application reads its files once.
const SCRIPT: &str = "trap exit TERM; cd /vault/secrets; echo `cat password` `cat user` `cat fixed`; sleep 3600 & wait";
pub(super) const ALLOW_DATABASE: &str =
    "vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt token_policies=rotation.default";

pub(super) async fn recipe(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;

    let result = with_installation(bed, async |shell| {
        add_static_role(shell, &postgres).await?;
        let leaked_version = shell.one(&format!("vault kv patch -field=version {SECRET} password=leaked")).await?;
        let copied_version = shell.one(&format!("vault kv patch -field=version {SECRET} other=key")).await?;
        apply(bed, &deployments()).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} rollout status deployment")).await?;
        check_applications(shell, &postgres, "leaked").await?;

        let commands = replaced(in_namespace("leak")?, "secret/shop/web", SECRET)?;
        let commands = replaced(commands, "role/reports", "role/fixed")?;
        shell.all(&replaced(commands, "creds/orders", "creds/app")?).await?;

        let proof =
            format!("kubernetes-vault secrets -n {NAMESPACE} {SECRET} --prove | sed 's|{SECRET}|secret/shop/web|'");
        wait_until_shown(shell, &proof, "docs/find-old-secrets.md", "unproven").await?;

        shell.all(&in_namespace("leak-restart")?).await?;
        shell.all(&in_namespace("leak-check")?).await?;
        check_applications(shell, &postgres, "not-leaked").await?;

        destroy(shell, &[leaked_version.trim(), copied_version.trim()]).await
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

fn in_namespace(marker: &str) -> Result<Vec<String>> {
    replaced(steps(RECOVERY, marker)?, "-n shop", &format!("-n {NAMESPACE}"))
}

async fn destroy(shell: &Shell, versions: &[&str]) -> Result<()> {
    shell.one(&format!("LEAKED={}", versions.join(","))).await?;
    shell.all(&replaced(steps(RECOVERY, "leak-destroy")?, "secret/shop/web", SECRET)?).await?;

    for version in versions {
        let old = shell.one(&format!("vault kv get -version={version} {SECRET}")).await?;
        ensure!(!old.contains("leaked"), "{old}");
    }

    let current = shell.one(&format!("vault kv get -field=password {SECRET}")).await?;
    ensure!(current.trim() == "not-leaked", "{current}");
    Ok(())
}

/// Only `worker` restarts by itself.
fn deployments() -> [Value; 2] {
    let files = format!(
        "password={SECRET}#password\nuser=database/creds/app#username\nfixed=database/static-creds/fixed#password"
    );

    [("web", "role", "keep", "true"), ("worker", "approle", "on-change", "restart")].map(|(name, login, option, value)| {
        let mut template = template("web", login, &["sh", "-c", SCRIPT]);
        template["spec"]["containers"][0]["env"] = json!([]);
        template["metadata"]["annotations"] =
            json!({format!("pod.boostport.com/vault-{option}"): value, "pod.boostport.com/vault-secret-files": files});

        let mut deployment = workload("Deployment", &template, json!({}));
        deployment["metadata"]["name"] = json!(name);
        deployment["spec"]["selector"]["matchLabels"] = template["metadata"]["labels"].clone();
        deployment
    })
}

/// Each application must have read this password, and credentials that the database accepts.
async fn check_applications(shell: &Shell, postgres: &Postgres, password: &str) -> Result<()> {
    let pods = format!(
        "kubectl -n {NAMESPACE} get pods --field-selector=status.phase!=Succeeded,status.phase!=Failed -o name"
    );
    let pods = shell.one(&pods).await?;
    ensure!(pods.lines().count() >= 2, "{pods}");

    for pod in pods.lines() {
        // A proven pod may not have started its application yet.
        let line = poll_until(&format!("the log of {pod}"), LIMIT, async || {
            let log = shell.one(&format!("kubectl -n {NAMESPACE} logs {pod} -c app 2>/dev/null || true")).await?;
            Ok(Some(log).filter(|log| !log.trim().is_empty()))
        })
        .await?;

        let values: Vec<&str> = line.split_whitespace().collect();
        ensure!(values[0] == password && postgres.users().await?.iter().any(|user| user == values[1]), "{pod}: {line}");
        postgres.log_in("fixed", values[2]).await?;
    }
    Ok(())
}
