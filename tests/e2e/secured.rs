//! Runs the examples of docs/certificates.md as written: commands, policy and configuration.
//!
//! Only the namespace and the CA of Vault's certificate differ. The first example gets that CA as the file that it
//! names; in the second, the PKI mount uses it instead of a new one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use futures::FutureExt as _;
use serde_json::{Value, json};
use tokio::process::Command;

use super::cluster::{Cluster, LIMIT, eventually};
use super::clusters::{Case, On};
use super::controller::stateful_set;
use super::failover::{create, served};
use super::replicas::Replicas;
use super::scraper::{Folder, Pair, VaultPki, scrape};
use super::setup::Plan;

const PAGE: &str = include_str!("../../docs/certificates.md");

pub(crate) const ALL: [(&str, On, Case); 2] = [
    ("the_example_with_an_external_ca_works", On::Breakable, |cluster| external(cluster).boxed_local()),
    ("the_example_with_vault_as_the_ca_works", On::Breakable, |cluster| vault(cluster).boxed_local()),
];

async fn external(cluster: Arc<Cluster>) -> Result<()> {
    let name = "secured-files";
    let operator = Operator::new(&cluster, name)?;
    operator.run(&block("sh external")?).await?;
    let folder = Folder::new(&cluster, &operator.on_node())?;
    let mut files = Vec::new();
    for file in ["ca.crt", "metrics.crt", "metrics.key", "peer.crt", "peer.key"] {
        files.push((file, operator.read(file)?));
    }
    files.push(("vault-ca.crt", cluster.vault.ca.clone().context("Vault without TLS")?));
    folder.swap(&files.iter().map(|(name, content)| (*name, content.as_str())).collect::<Vec<_>>())?;
    let mut set = stateful_set()?;
    mount(&mut set, &operator.on_node())?;
    let plan = Plan { replicas: Some(vec![set]), ..configured(name, &block("yaml external")?, "")? };
    let own = Pair { certificate: operator.read("prometheus.crt")?, key: operator.read("prometheus.key")? };
    works(&cluster, plan, &operator.read("ca.crt")?, &own).await
}

async fn vault(cluster: Arc<Cluster>) -> Result<()> {
    let name = "secured-vault";
    let operator = Operator::new(&cluster, name)?;
    let bundle = cluster.bed()?.vault()?.ca_bundle().context("Vault without TLS")?;
    std::fs::write(operator.folder.join("bundle.pem"), bundle)?;
    for commands in blocks("sh vault") {
        let imported = "vault write pki/config/ca pem_bundle=@bundle.pem";
        let adapted =
            commands.lines().map(|line| if line.contains("root/generate/internal") { imported } else { line });
        operator.run(&adapted.collect::<Vec<_>>().join("\n")).await?;
    }
    let fingerprint = operator.read("fingerprint")?;
    let text = block("yaml vault")?.replace("$FINGERPRINT", fingerprint.trim());
    let plan = configured(name, &text, &block("hcl vault")?)?;
    let pki = VaultPki { mount: "pki".to_owned() };
    let own = pki.issue(&cluster.vault, "prometheus").await?;
    works(&cluster, plan, &pki.ca(&cluster.vault).await?, &own).await
}

/// Three replicas deliver, and only clients with a certificate can read the metrics.
async fn works(cluster: &Arc<Cluster>, plan: Plan, ca: &str, own: &Pair) -> Result<()> {
    let replicas = Replicas::up(cluster, plan).await?;
    replicas.settled(3).await?;
    let pods = create(&replicas.setup, "web", 2).await?;
    served(&replicas, &pods).await?;
    replicas.setup.pod("proven").authenticating().create().await?.served().await?;
    for pod in replicas.pods().await? {
        let ip = cluster.bed()?.node_of(replicas.namespace(), &pod)?.network(replicas.namespace(), &pod)?.ip.into();
        let found = eventually("metrics page over TLS", LIMIT, || async {
            Ok(scrape(ip, ca, Some(own)).await.map_err(|error| eprintln!("{error:#}")).ok())
        });
        let (page, _) = replicas.with_logs(found.await).await?;
        ensure!(page.contains("kubernetesvault_build_info"), "{page}");
        ensure!(scrape(ip, ca, None).await.is_err(), "{pod} serves a client without a certificate");
    }
    Ok(())
}

/// A plan with the example's configuration. `kubernetes`, Vault's address and the token are the case's own.
pub(crate) fn configured(name: &'static str, yaml: &str, rules: &str) -> Result<Plan> {
    let mut example: Value = serde_yaml::from_str(yaml)?;
    let mut plan = Plan::new(name);
    plan.vault = example["vault"].take();
    ensure!(plan.vault["token"] == "$VAULT_TOKEN", "the example takes its token from somewhere else");
    (plan.raft, plan.prometheus) = (example["raft"].take(), example["prometheus"].take());
    plan.rules = format!("\n{rules}\n");
    Ok(plan)
}

/// Mounts a folder of the node at `/tls`, instead of the example's Secret.
fn mount(set: &mut Value, path: &str) -> Result<()> {
    let spec = &mut set["spec"]["template"]["spec"];
    let volume = json!({"name": "tls", "hostPath": {"path": path, "type": "Directory"}});
    spec["volumes"].as_array_mut().context("no volumes")?.push(volume);
    let mounts = spec["containers"][0]["volumeMounts"].as_array_mut().context("no mounts")?;
    mounts.push(json!({"name": "tls", "mountPath": "/tls", "readOnly": true}));
    Ok(())
}

/// The block of the page with this mark.
pub(crate) fn block(mark: &str) -> Result<String> {
    match blocks(mark).as_slice() {
        [one] => Ok(one.clone()),
        all => bail!("docs/certificates.md has {} blocks of {mark}", all.len()),
    }
}

fn blocks(mark: &str) -> Vec<String> {
    let begin = format!("```{mark}\n");
    PAGE.split(&begin).skip(1).filter_map(|rest| Some(rest.split_once("\n```")?.0.to_owned())).collect()
}

/// Runs the example's commands as an operator.
struct Operator {
    name: &'static str,
    folder: PathBuf,
    address: String,
    client: PathBuf,
}

impl Operator {
    fn new(cluster: &Cluster, name: &'static str) -> Result<Self> {
        let bed = cluster.bed()?;
        let folder = bed.directory().join(name);
        std::fs::create_dir_all(&folder)?;
        std::fs::write(folder.join("vault-ca.pem"), cluster.vault.ca.as_deref().unwrap_or_default())?;
        let vault = bed.vault()?;
        let client = vault.program().parent().map(Path::to_path_buf).context("Vault's program is nowhere")?;
        Ok(Self { name, folder, address: vault.address().to_owned(), client })
    }

    fn on_node(&self) -> String {
        format!("/var/lib/{}", self.name)
    }

    async fn run(&self, commands: &str) -> Result<()> {
        let commands = commands.replace("NAMESPACE=kubernetes-vault\n", &format!("NAMESPACE={}-system\n", self.name));
        let path = format!("{}:{}", self.client.display(), std::env::var("PATH").unwrap_or_default());
        let output = Command::new("/bin/sh")
            .args(["-euc", &commands])
            .current_dir(&self.folder)
            .env("PATH", path)
            .env("HOME", &self.folder)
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
