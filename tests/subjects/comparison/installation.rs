//! A cluster with its own Vault and database, in which the workloads run with the chart and the programs of one release.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use support::programs::{self, CONTROLLER_IMAGE, controller_image};
use support::releases;
use testbed::{Image, Testbed, VaultOptions};

use super::profile::Profile;
use super::workload::Workload;
use super::{certificates, random};
use crate::helpers::helm;
use crate::helpers::shell::Shell;
use crate::injection::dry_run;

pub(super) const NAMESPACE: &str = "shop";

pub(super) const FIRST_PASSWORD: &str = "first-password";
pub(super) const SECOND_PASSWORD: &str = "second-password";

/// No lease expires during the test.
const LEASE_SECONDS: u64 = 3600;

/// The variables `chart` and `values` depend on the release and the profile. Helm does not get the file of `init`, because
/// both releases must have the same values.
const INSTALL: &str = r#"kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file values.yaml --yes \
      --service-account-login &&
    helm install kubernetes-vault "$chart" -n kubernetes-vault --create-namespace --wait "${values[@]}" \
      --set vault.addr="$VAULT_ADDR" --set-file vault.caCert="$VAULT_CACERT""#;

const ADD_APPLICATION: &str = r#"kubectl create namespace shop &&
    kubectl -n shop create configmap vault --from-literal=addr="$VAULT_ADDR" --from-file=ca="$VAULT_CACERT" &&
    add-application values.yaml shop default database/creds/app secret/shop/trust pki/issue/web &&
    vault policy read shop.default | vault policy write kubernetes-vault-applications -"#;

pub(super) struct Release {
    pub(super) controller: PathBuf,
    init: PathBuf,
    chart: PathBuf,
}

impl Release {
    pub(super) fn current() -> Result<Self> {
        Ok(Self { controller: programs::controller()?, init: programs::init()?, chart: helm::chart() })
    }

    /// `None` if `scripts/released` has not built it.
    pub(super) fn last() -> Option<Self> {
        let controller = releases::last().controller()?;
        let init = controller.with_file_name("kubernetes-vault-init");
        let chart = controller.with_file_name("charts/kubernetes-vault");
        Some(Self { controller, init, chart })
    }
}

pub(super) struct Installation {
    pub(super) bed: Testbed,
    pub(super) database: Postgres,
    pub(super) admissions: BTreeMap<String, Admission>,
    /// The serial numbers of the revoked certificates.
    pub(super) revoked: Vec<String>,
}

/// The API server's answer for one workload.
pub(super) struct Admission {
    pub(super) admits_pods: bool,
    /// Those of our policies for the workload itself, which `kubectl apply` would print.
    pub(super) warnings: String,
}

impl Installation {
    pub(super) async fn start(release: &Release, profile: Profile, workloads: &[Workload]) -> Result<Self> {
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

        let shell = Shell::new(&bed, true)?;
        certificates::create_ca(&shell).await?;
        // Each release sets Vault up with its own client, which is beside its controller.
        shell.one(&format!("PATH=$(dirname '{}'):$PATH", release.controller.display())).await?;
        shell.one(&format!("chart='{}'\nvalues=({})\n{INSTALL}", release.chart.display(), profile.values())).await?;
        shell.one(ADD_APPLICATION).await?;

        let mut installation = Self { bed, database, admissions: BTreeMap::new(), revoked: Vec::new() };
        installation.write_secrets(FIRST_PASSWORD, 1).await?;
        for object in random::objects() {
            installation.create(&object).await?;
        }

        for workload in workloads {
            let admits_pods = dry_run(&installation.bed, NAMESPACE, &workload.pod).await?.is_ok();
            let warnings = if admits_pods { installation.create(&workload.object()).await? } else { String::new() };
            installation.admissions.insert(workload.name.clone(), Admission { admits_pods, warnings });
        }
        Ok(installation)
    }

    /// Follows the recipe for a leaked secret. The revocations are first, so that they miss each restarted pod.
    pub(super) async fn change_secrets(&mut self) -> Result<()> {
        // Vault's default statements search the whole schema for each user, which is too slow for so many.
        let role = json!({"revocation_statements": r#"DROP ROLE "{{name}}""#});
        self.bed.vault()?.write("database/roles/app", &role).await?;
        Shell::new(&self.bed, true)?.one("vault lease revoke -sync -prefix database/creds/app").await?;
        self.revoked = certificates::revoke_all(self.bed.vault()?).await?;
        self.write_secrets(SECOND_PASSWORD, 2).await?;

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

    async fn write_secrets(&self, password: &str, roots: usize) -> Result<()> {
        let vault = self.bed.vault()?;
        vault.write("secret/data/shop/trust", &json!({"data": {"roots": certificates::trusted_roots(roots)}})).await?;

        let data = json!({"password": password, "awkward": "it's \"#1\" $é", "port": 5432, "nothing": null, "encoded": "aGk="});
        vault.write("secret/data/shop/default", &json!({"data": data})).await.map(drop)
    }

    /// Returns the warnings of our policies, sorted and with one on each line.
    async fn create(&self, object: &Value) -> Result<String> {
        let version = object["apiVersion"].as_str().unwrap_or("v1");
        let api = if version == "v1" { "api" } else { "apis" };
        let kind = object["kind"].as_str().unwrap_or_default().to_lowercase();
        let request = http::Request::post(format!("/{api}/{version}/namespaces/{NAMESPACE}/{kind}s"));
        let request = request.header("content-type", "application/json").body(serde_json::to_vec(object)?.into())?;

        let (head, body) = self.bed.client().send(request).await?.into_parts();
        let body = body.collect_bytes().await?;
        ensure!(head.status.is_success(), "{object} is refused: {}", String::from_utf8_lossy(&body));

        let mut warnings = Vec::new();
        for header in head.headers.get_all("warning") {
            let text = header.to_str()?;
            if text.contains("kubernetes-vault-") {
                warnings.push(text);
            }
        }

        warnings.sort_unstable();
        Ok(warnings.join("\n"))
    }
}
