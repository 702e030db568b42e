//! Runs the examples of docs/operations.md: their commands, with the configurations of `deploy/`.
//!
//! Only the namespace and the CA of Vault's certificate differ. The first example gets that CA as the file that it
//! names; in the second, the PKI mount already has it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use support::pages::block;
use support::programs;
use tokio::process::Command;

use crate::helpers::plans::{EXTERNAL_CA, EXTERNAL_CA_SCRIPT, configured};
use crate::helpers::scraper::{Pair, SecretVolume, VaultPki, scrape};

const PAGE: &str = "docs/operations.md";
const PRODUCTION: &str = include_str!("../../../deploy/production/configmap.yaml");
const PKI_POLICY: &str = include_str!("../../../deploy/vault/pki.hcl");
/// The cluster may have the releases of other cases.
const SET_UP: &str = r#""$CLIENT" init approle --context testbed --store secret --namespace "$NAMESPACE" --yes \
    --static-token --pki-mount pki --use-existing-pki --share-cluster"#;

testbed::cases! {
    #[slow] Breakable: the_example_with_an_external_ca_works,
    #[pages(PAGE)]
    #[slow] Breakable: the_example_with_vault_as_the_ca_works,
}

async fn the_example_with_an_external_ca_works(cluster: Arc<Cluster>) -> Result<()> {
    let name = "secured-files";
    let operator = Operator::new(&cluster, name)?;
    operator.run(EXTERNAL_CA_SCRIPT).await?;

    let ca = operator.read("ca.crt")?;
    operator.run(EXTERNAL_CA_SCRIPT).await?;
    ensure!(operator.read("ca.crt")? == ca, "a renewal has replaced the CA");

    let volume = SecretVolume::new(&cluster, name)?;
    let mut files = Vec::new();
    for file in ["ca.crt", "metrics.crt", "metrics.key", "peer.crt", "peer.key"] {
        files.push((file, operator.read(file)?));
    }

    files.push(("vault-ca.crt", cluster.vault.ca.clone().context("Vault without TLS")?));
    volume.swap(&files.iter().map(|(name, content)| (*name, content.as_str())).collect::<Vec<_>>())?;

    let mut plan = configured(name, EXTERNAL_CA)?;
    // Instead of the example's Secret.
    volume.mount(&mut plan, "/tls");

    let own = Pair { certificate: operator.read("prometheus.crt")?, key: operator.read("prometheus.key")? };
    works(&cluster, plan, &ca, &own).await
}

async fn the_example_with_vault_as_the_ca_works(cluster: Arc<Cluster>) -> Result<()> {
    let name = "secured-vault";
    let operator = Operator::new(&cluster, name)?;
    let bundle = cluster.bed()?.vault()?.ca_bundle().context("Vault without TLS")?;
    std::fs::write(operator.folder.join("bundle.pem"), bundle)?;
    operator
        .run("vault secrets enable -max-lease-ttl=87600h pki; vault write pki/config/ca pem_bundle=@bundle.pem")
        .await?;

    operator.run(SET_UP).await?;

    operator.run(&block(PAGE, "vault-ca")?).await?;
    let mut plan = Plan { rules: format!("\n{PKI_POLICY}\n"), ..configured(name, PRODUCTION)? };
    let tls = block(PAGE, "vault-ca-tls")?.replace("FINGERPRINT", operator.read("fingerprint")?.trim());
    plan.vault["tls"] = serde_yaml::from_str(&tls)?;

    let pki = VaultPki { mount: "pki".to_owned() };
    let own = pki.issue(&cluster.vault, "prometheus").await?;
    works(&cluster, plan, &pki.ca(&cluster.vault).await?, &own).await
}

/// Three replicas deliver, and only clients with a certificate can read the metrics.
async fn works(cluster: &Arc<Cluster>, plan: Plan, ca: &str, own: &Pair) -> Result<()> {
    let replicas = Replicas::up(cluster, plan).await?;
    replicas.settled(3).await?;
    replicas.serve_new_pods("web", 2).await?;
    replicas.setup.pod("proven").authenticating().create().await?.served().await?;

    for pod in replicas.pods().await? {
        let ip = replicas.network(&pod)?.ip.into();
        let found = eventually("metrics page over TLS", LIMIT, || async {
            Ok(scrape(ip, ca, Some(own)).await.map_err(|error| eprintln!("{error:#}")).ok())
        });
        let (page, _) = replicas.with_logs(found.await).await?;
        ensure!(page.contains("kubernetesvault_build_info"), "{page}");
        ensure!(scrape(ip, ca, None).await.is_err(), "{pod} serves a client without a certificate");
    }

    Ok(())
}

/// Runs the example's commands as an operator.
struct Operator {
    name: &'static str,
    folder: PathBuf,
    address: String,
    client: PathBuf,
    kubeconfig: PathBuf,
}

impl Operator {
    fn new(cluster: &Cluster, name: &'static str) -> Result<Self> {
        let bed = cluster.bed()?;
        let folder = bed.directory().join(name);
        std::fs::create_dir_all(&folder)?;
        std::fs::write(folder.join("vault-ca.pem"), cluster.vault.ca.as_deref().unwrap_or_default())?;

        let vault = bed.vault()?;
        let client = vault.program().parent().map(Path::to_path_buf).context("Vault's program is nowhere")?;
        Ok(Self { name, folder, address: vault.address().to_owned(), client, kubeconfig: bed.kubeconfig() })
    }

    async fn run(&self, commands: &str) -> Result<()> {
        let path = format!("{}:{}", self.client.display(), std::env::var("PATH").unwrap_or_default());
        let output = Command::new("/bin/sh")
            .args(["-euc", commands])
            .current_dir(&self.folder)
            .env("PATH", path)
            .env("NAMESPACE", format!("{}-system", self.name))
            .env("HOME", &self.folder)
            .env("CLIENT", programs::client()?)
            .env("KUBECONFIG", &self.kubeconfig)
            .env("VAULT_ADDR", &self.address)
            .env("VAULT_TOKEN", testbed::ROOT_TOKEN)
            .env("VAULT_CACERT", self.folder.join("vault-ca.pem"))
            .output()
            .await?;

        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "the commands end with {}: {stderr}\n{commands}", output.status);
        Ok(())
    }

    fn read(&self, file: &str) -> Result<String> {
        std::fs::read_to_string(self.folder.join(file)).with_context(|| format!("the commands made no {file}"))
    }
}
