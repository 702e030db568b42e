//! Restores a real snapshot with the steps of docs/recovery.md, and checks each effect that the page names.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use support::postgres::{ADMIN, ADMIN_PASSWORD};
use testbed::poll_until;

use super::LIMIT;
use super::deployments::Deployments;
use super::installation::{Installation, NAMESPACE};

const CURRENT_PASSWORD: &str = "the-current-one";

const BEFORE_SNAPSHOT: &str = r#"add-application values.yaml shop legacy &&
    vault write database/config/postgres allowed_roles='*' &&
    vault write database/static-roles/reports db_name=postgres username=reports rotation_period=24h &&
    vault write database/roles/short db_name=postgres default_ttl=10s \
      creation_statements="CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'""#;

const AFTER_SNAPSHOT: &str =
    "kubernetes-vault lock-out values.yaml shop.legacy --yes && vault write -f database/rotate-role/reports";

const LOG_IN_AS_LEGACY: &str = r#"role=auth/kubernetes-vault/role/shop.legacy &&
    vault write auth/kubernetes-vault/login role_id="$(vault read -field=role_id $role/role-id)" \
      secret_id="$(vault write -f -field=secret_id $role/secret-id)""#;

pub(super) async fn follow_the_manual(installation: &Installation) -> Result<()> {
    let Installation { vault, shell, postgres, .. } = installation;
    let follow = async |marker| shell.one(&format!("(set -e\n{}\n)", block("docs/recovery.md", marker)?)).await;
    let deployments = Deployments::start(installation).await?;
    postgres.query(ADMIN, ADMIN_PASSWORD, "CREATE ROLE reports LOGIN").await?;
    shell.one(BEFORE_SNAPSHOT).await?;
    let administrator = installation.administrator().await?;
    let renewed_user = administrator.read("database/creds/short").await?;

    let snapshot = vault.snapshot().await?;
    administrator.write("sys/leases/renew", &json!({"lease_id": renewed_user["lease_id"], "increment": "1h"})).await?;
    let deployments = deployments.change_password(CURRENT_PASSWORD).await?;
    shell.one(AFTER_SNAPSHOT).await?;
    ensure!(can_log_in(installation, &renewed_user).await? && static_role_works(installation).await?);

    follow("restarts-off").await?;
    vault.restore(snapshot).await?;
    ensure!(!static_role_works(installation).await?, "the static role has kept its password");
    let is_dropped = || async { Ok((!can_log_in(installation, &renewed_user).await?).then_some(())) };
    poll_until("end of the user whose lease has expired in the snapshot", LIMIT, is_dropped).await?;
    shell.one(LOG_IN_AS_LEGACY).await?;
    follow("lock-out-again").await?;
    ensure!(shell.one(LOG_IN_AS_LEGACY).await.is_err(), "the application can still log in");

    // An operator learns from the Events which secrets are missing, so the test writes them only afterwards.
    follow("restore-vault").await?;
    for application in &deployments.applications {
        let warning = poll_until("SecretRolledBack Event", LIMIT, || async {
            Ok(follow("rolled-back").await?.contains(&application.pod).then_some(()))
        });
        installation.explained(&application.pod, warning).await?;
    }
    wait_for_files(&deployments, "first").await?;
    follow("write-again").await?;
    ensure!(static_role_works(installation).await?, "the static role has no working password");
    wait_for_files(&deployments, CURRENT_PASSWORD).await?;
    deployments.check_no_restart().await?;

    // The pods have new tokens, and so new database users.
    follow("restarts-on").await?;
    deployments.restarted_with(CURRENT_PASSWORD).await?;
    let users = postgres.users().await?;
    ensure!(deployments.applications.iter().all(|old| users.contains(&old.first_user)), "Vault knew a later user");
    Ok(())
}

async fn wait_for_files(deployments: &Deployments<'_>, password: &str) -> Result<()> {
    for application in &deployments.applications {
        let has_it = || async { Ok((application.secret("password")? == password).then_some(())) };
        poll_until(&format!("{password} in {NAMESPACE}/{}", application.pod), LIMIT, has_it).await?;
    }
    Ok(())
}

async fn static_role_works(installation: &Installation) -> Result<bool> {
    can_log_in(installation, &installation.administrator().await?.read("database/static-creds/reports").await?).await
}

async fn can_log_in(installation: &Installation, response: &Value) -> Result<bool> {
    let field = |key: &str| response["data"][key].as_str().with_context(|| format!("Vault's response has no {key}"));
    Ok(installation.postgres.log_in(field("username")?, field("password")?).await.is_ok())
}
