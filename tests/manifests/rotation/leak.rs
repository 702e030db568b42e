//! The recipe for a leaked secret, with both logins and a refresh interval that the case does not outlast.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::{Testbed, poll_until};

use super::{NAMESPACE, SECRET, apply, template, with_installation};
use crate::helpers::LIMIT;
use crate::helpers::pages::{RECOVERY, replaced, steps};

const LOGINS: [&str; 2] = ["approle", "role"];
const SCRIPT: &str = "trap exit TERM; cd /vault/secrets; while sleep 0.5; do echo $(cat password) $(cat user); done";
pub(super) const ALLOW_DATABASE: &str =
    "vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt token_policies=rotation.default";

pub(super) async fn recipe(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;
    let result = with_installation(bed, async |shell| {
        shell.one(&format!("{ALLOW_DATABASE} && vault kv patch {SECRET} password=leaked")).await?;
        apply(bed, &LOGINS.map(pod)).await?;
        wait_for_files(bed, &postgres, "leaked").await?;
        let leaked_users = postgres.users().await?;

        let in_namespace = |marker| replaced(steps(RECOVERY, marker)?, "-n shop", &format!("-n {NAMESPACE}"));
        let commands = replaced(in_namespace("leak")?, "secret/shop/web", SECRET)?;
        shell.all(&replaced(commands, "creds/orders", "creds/app")?).await?;
        shell.all(&in_namespace("leak-check")?).await?;
        let users = postgres.users().await?;
        ensure!(users.len() == LOGINS.len() && users.iter().all(|user| !leaked_users.contains(user)), "{users:?}");
        let logs = shell.one(&format!("kubectl -n {NAMESPACE} logs -l app=web -c vault-keep --prefix")).await?;
        ensure!(logs.matches(&format!("Updated the files of {SECRET} to version ")).count() == LOGINS.len(), "{logs}");
        wait_for_files(bed, &postgres, "not-leaked").await
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

fn pod(login: &str) -> Value {
    let mut pod = template("web", login, &["sh", "-c", SCRIPT]);
    pod["apiVersion"] = json!("v1");
    pod["kind"] = json!("Pod");
    pod["metadata"]["name"] = json!(login);
    pod["metadata"]["annotations"] = json!({
        "pod.boostport.com/vault-keep": "true",
        "pod.boostport.com/vault-secret-files": format!("password={SECRET}#password\nuser=database/creds/app#username"),
    });
    pod
}

/// Waits until each pod has this password, and a user that exists.
async fn wait_for_files(bed: &Testbed, postgres: &Postgres, password: &str) -> Result<()> {
    poll_until(&format!("the password {password}"), LIMIT, || async {
        let users = postgres.users().await?;
        let is_current = |log: String| users.iter().any(|user| log.ends_with(&format!("\n{password} {user}\n")));
        let has_files = |pod| bed.nodes().iter().any(|node| node.logs(NAMESPACE, pod, "app").is_ok_and(is_current));
        Ok(LOGINS.into_iter().all(has_files).then_some(()))
    })
    .await
}
