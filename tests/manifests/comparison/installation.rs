//! A cluster with its own Vault and database, in which the workloads run with the chart and the programs of one release.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Result, anyhow};
use serde_json::{Value, json};
use support::paths::repository;
use support::postgres::Postgres;
use support::programs::{self, CONTROLLER_IMAGE, controller_image};
use testbed::{Image, Testbed, VaultOptions};

use super::generate::{self, Workload};
use crate::helpers::helm;
use crate::helpers::shell::Shell;
use crate::injection::{dry_run, post};

pub(super) const NAMESPACE: &str = "shop";

/// No lease expires during the test.
const LEASE_SECONDS: u64 = 3600;

const INSTALL: &str = r#"sh "$chart/vault/install.sh" --apply --service-account-login &&
    helm install kubernetes-vault "$chart" -n kubernetes-vault --create-namespace --values "$chart/cases/gitops.yaml" \
      --set vault.addr="$VAULT_ADDR" --set-file vault.caCert="$VAULT_CACERT" \
      --set replicaCount=1,injection.unresolvedReferences=warn \
      --set restarts.enabled=true,restarts.interval=5s,restarts.inFlight=100 \
      --set-json 'serviceAccountLogin={"enabled": true, "mount": "kubernetes-vault-jwt", "rolesHaveAudience": true,
        "audience": "kubernetes-vault-applications"}' &&
    kubectl create namespace shop &&
    sh "$chart/vault/add-application.sh" --apply --read database/creds/app shop default &&
    vault policy read shop.default | vault policy write kubernetes-vault-applications - &&
    kubectl -n kubernetes-vault rollout status statefulset/kubernetes-vault"#;

pub(super) struct Release {
    pub(super) controller: PathBuf,
    init: PathBuf,
    chart: PathBuf,
}

impl Release {
    pub(super) fn current() -> Result<Self> {
        Ok(Self { controller: programs::controller()?, init: programs::init()?, chart: helm::chart() })
    }

    /// The variable has the output of `scripts/released`.
    pub(super) fn named_by(variable: &str) -> Option<Self> {
        let controller = repository().join(std::env::var_os(variable)?);
        let init = controller.with_file_name("kubernetes-vault-init");
        let chart = controller.with_file_name("charts/kubernetes-vault");
        Some(Self { controller, init, chart })
    }
}

pub(super) struct Installation {
    pub(super) bed: Testbed,
    pub(super) database: Postgres,
    /// This says for each workload whether the API server admits its pods.
    pub(super) admitted: BTreeMap<String, bool>,
}

impl Installation {
    pub(super) async fn start(release: &Release, workloads: &[Workload]) -> Result<Self> {
        let controller =
            controller_image(&release.controller).args(["--config=/kubernetes-vault/kubernetes-vault.yml"]);
        let builder = Testbed::builder()
            .image(CONTROLLER_IMAGE, controller)
            .image("localhost/kubernetes-vault/init", Image::new(&release.init))
            // The policy treats this name specially.
            .image("hashicorp/vault", Image::new("/bin/sh"))
            .vault(VaultOptions { tls: true, lasting: false });
        let bed = Box::pin(builder.start()).await?;
        let database = Postgres::start().await?;
        database.mount(bed.vault()?, "database", LEASE_SECONDS, 2 * LEASE_SECONDS).await?;
        Shell::new(&bed, true)?.one(&format!("chart='{}'\n{INSTALL}", release.chart.display())).await?;
        let mut installation = Self { bed, database, admitted: BTreeMap::new() };
        installation.write_secret("first-password").await?;
        for object in generate::objects() {
            installation.create(&object).await?;
        }
        for workload in workloads {
            let is_admitted = dry_run(&installation.bed, NAMESPACE, &workload.pod).await?.is_ok();
            if is_admitted {
                installation.create(&workload.object()).await?;
            }
            installation.admitted.insert(workload.name.clone(), is_admitted);
        }
        Ok(installation)
    }

    /// Follows the recipe for a leaked secret. The revocation is first, so that it misses each restarted pod.
    pub(super) async fn change_secrets(&self) -> Result<()> {
        // Vault's default statements search the whole schema for each user, which is too slow for so many.
        let role = json!({"revocation_statements": r#"DROP ROLE "{{name}}""#});
        self.bed.vault()?.write("database/roles/app", &role).await?;
        Shell::new(&self.bed, true)?.one("vault lease revoke -sync -prefix database/creds/app").await?;
        self.write_secret("second-password").await?;
        let annotation = "pod.boostport.com/vault-refresh=leak";
        match self.bed.kubectl(&["-n", NAMESPACE, "annotate", "pods", "--all", "--overwrite", annotation]).await {
            // A rollout has already replaced a pod. kubectl continues with the others.
            Err(error) if error.to_string().contains("(NotFound)") => Ok(()),
            result => result.map(drop),
        }
    }

    /// The pods would outlive their cluster, and slow the next case down.
    pub(super) async fn stop(&self) -> Result<()> {
        self.bed.kubectl(&["delete", "namespace", NAMESPACE, "kubernetes-vault", "--timeout=2m"]).await?;
        self.bed.stop().await;
        Ok(())
    }

    async fn write_secret(&self, password: &str) -> Result<()> {
        let data = json!({"password": password, "awkward": "it's \"#1\" $é", "port": 5432, "nothing": null, "encoded": "aGk="});
        self.bed.vault()?.write("secret/data/shop/default", &json!({"data": data})).await.map(drop)
    }

    async fn create(&self, object: &Value) -> Result<()> {
        let api = if object["apiVersion"] == "apps/v1" { "apis/apps/v1" } else { "api/v1" };
        let kind = object["kind"].as_str().unwrap_or_default().to_lowercase();
        let created = post(&self.bed, &format!("/{api}/namespaces/{NAMESPACE}/{kind}s"), object).await?;
        created.map(drop).map_err(|message| anyhow!("{object} is refused: {message}"))
    }
}
