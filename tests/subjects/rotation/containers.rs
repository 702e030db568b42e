//! StatefulSets recover from the rotation of their static role through `restart-containers`. `kind/restarts.sh` does the
//! same on a real kubelet.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::{ADMIN, ADMIN_PASSWORD, Postgres};
use testbed::network::BRIDGE_IP;
use testbed::{Testbed, poll_until};

use super::{apply, list, template, with_installation, workload};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;

const LOGINS: [&str; 2] = ["approle", "role"];
const COMMAND: [&str; 3] = ["sh", "-c", "trap exit TERM; sleep 600 & wait"];

pub(super) async fn recover(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 3_600).await?;
    let result = with_installation(bed, async |shell| {
        add_static_role(shell, &postgres).await?;
        apply(bed, &LOGINS.map(|login| stateful_set(login, &postgres))).await?;
        let before = wait_for_pods(bed, 0).await?;
        let first_users = postgres.users().await?;

        shell.one("vault write -f database/rotate-role/fixed").await?;
        ensure!(wait_for_pods(bed, 1).await? == before, "a pod was replaced");
        ensure!(postgres.users().await? == first_users, "the restart has changed the database's users");
        let warnings = list(bed, "/api/v1/{}/events?fieldSelector=type=Warning").await?;
        ensure!(
            !warnings.iter().any(|event| event["reportingComponent"].to_string().contains("kubernetes-vault")),
            "{warnings:?}"
        );
        let unused = bed.vault()?.list("auth/kubernetes-vault/role/rotation.default/secret-id").await?;
        ensure!(unused.is_empty(), "a secret_id is left");
        let sets = list(bed, "/apis/apps/v1/{}/statefulsets").await?;
        ensure!(sets.iter().all(|set| set["metadata"]["generation"] == 1), "a StatefulSet has a new revision");
        Ok(())
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

/// Both logins may read the role.
pub(crate) async fn add_static_role(shell: &Shell, postgres: &Postgres) -> Result<()> {
    create_static_role(shell, postgres).await?;

    let commands = "add-application values.yaml rotation default database/creds/app database/static-creds/fixed &&
        vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt \
          token_policies=kubernetes-vault-applications,rotation.default";
    shell.one(commands).await.map(drop)
}

pub(crate) async fn create_static_role(shell: &Shell, postgres: &Postgres) -> Result<()> {
    let psql = postgres.programs.join("psql");
    let commands = format!(
        "PGPASSWORD={ADMIN_PASSWORD} {} -h {BRIDGE_IP} -p {} -U {ADMIN} postgres -c 'CREATE ROLE fixed LOGIN' &&
        vault write database/config/postgres allowed_roles=app,fixed &&
        vault write database/static-roles/fixed db_name=postgres username=fixed rotation_period=24h",
        psql.display(),
        postgres.port,
    );
    shell.one(&commands).await.map(drop)
}

fn stateful_set(login: &str, postgres: &Postgres) -> Value {
    let mut template = template(login, login, &COMMAND);
    template["metadata"]["annotations"]["pod.boostport.com/vault-on-change"] = json!("restart-containers");

    let server = format!("host={BRIDGE_IP} port={} dbname=postgres user=fixed", postgres.port);
    let command = json!([postgres.programs.join("psql"), "--no-password", "--command", "SELECT 1", server]);
    let app = &mut template["spec"]["containers"][0];
    app["readinessProbe"] = json!({"exec": {"command": command}, "periodSeconds": 2, "timeoutSeconds": 10});
    app["env"] = json!([
        {"name": "PGPASSWORD", "value": "vault:database/static-creds/fixed#password"},
        {"name": "LEASED_USER", "value": "vault:database/creds/app#username"},
    ]);

    workload("StatefulSet", &template, json!({"replicas": 2}))
}

/// Until all are ready after this many restarts. Returns their UIDs.
async fn wait_for_pods(bed: &Testbed, restarts: u32) -> Result<Vec<Value>> {
    // A pod waits up to a minute before its restart.
    poll_until(&format!("ready pods after {restarts} restarts"), 2 * LIMIT, || async {
        let pods = list(bed, "/api/v1/{}/pods").await?;
        let is_done = |pod: &Value| {
            let app = &pod["status"]["containerStatuses"][0];
            app["ready"] == true && app["restartCount"] == restarts
        };
        let are_done = pods.len() == 2 * LOGINS.len() && pods.iter().all(is_done);
        Ok(are_done.then(|| pods.iter().map(|pod| pod["metadata"]["uid"].clone()).collect()))
    })
    .await
}
