//! Certificates and scrapes for the metrics page: a CA in files, a PKI of Vault, and volumes that change like a mounted
//! Secret.

use std::fs;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::jiff::Timestamp;
use rcgen::{CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, KeyPair, SanType};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use serde_json::json;
use support::certificates::new_ca;
use support::installation::cluster::Cluster;
use support::installation::setup::Plan;
use support::installation::vault::Vault;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// The lifetime of each certificate.
pub(crate) const LIFE: Duration = Duration::from_secs(60);
/// The port of the metrics page over TLS.
pub(crate) const PORT: u16 = 9090;
/// The name in the certificate of the metrics page.
const NAME: &str = "kubernetes-vault";
const SCRAPE_LIMIT: Duration = Duration::from_secs(10);

/// A certificate and its key, PEM.
#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

/// A CA outside of Vault.
pub(crate) struct FileCa(CertifiedIssuer<'static, KeyPair>);

impl FileCa {
    pub(crate) fn new(name: &str) -> Result<Self> {
        new_ca(name).map(Self)
    }

    pub(crate) fn pem(&self) -> String {
        self.0.pem()
    }

    /// A certificate for servers and clients.
    pub(crate) fn issue(&self, names: &[&str]) -> Result<Pair> {
        self.issue_for(names, LIFE)
    }

    pub(crate) fn issue_for(&self, names: &[&str], life: Duration) -> Result<Pair> {
        let mut params = CertificateParams::default();
        for name in names {
            params.subject_alt_names.push(SanType::DnsName((*name).try_into()?));
        }

        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let now = rcgen::date_time_ymd(1970, 1, 1)
            + Duration::try_from(Timestamp::now().duration_since(Timestamp::UNIX_EPOCH))?;
        (params.not_before, params.not_after) = (now - Duration::from_secs(5), now + life);

        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.0)?.pem();
        Ok(Pair { certificate, key: key.serialize_pem() })
    }
}

pub(crate) struct VaultPki {
    pub(crate) mount: String,
}

impl VaultPki {
    /// Mounts a PKI engine with its own root.
    pub(crate) async fn mount(vault: &Vault, mount: String) -> Result<Self> {
        vault.write(&format!("sys/mounts/{mount}"), &json!({"type": "pki"})).await?;
        let root = json!({"common_name": format!("{mount} root"), "ttl": "24h"});
        vault.write(&format!("{mount}/root/generate/internal"), &root).await?;
        Ok(Self { mount })
    }

    /// A role that issues any name for at most `LIFE`.
    pub(crate) async fn role(&self, vault: &Vault, name: &str) -> Result<()> {
        let role = json!({"allow_any_name": true, "allow_ip_sans": true, "max_ttl": LIFE.as_secs()});
        vault.write(&format!("{}/roles/{name}", self.mount), &role).await.map(drop)
    }

    /// The policy rule for issuing certificates of `role`.
    pub(crate) fn rule(&self, role: &str) -> String {
        format!("\npath \"{}/issue/{role}\" {{ capabilities = [\"update\"] }}\n", self.mount)
    }

    pub(crate) async fn ca(&self, vault: &Vault) -> Result<String> {
        let answer = vault.read(&format!("{}/cert/ca", self.mount)).await?;
        let pem = answer.pointer("/data/certificate").or_else(|| answer.get("certificate"));
        Ok(pem.and_then(|pem| pem.as_str()).context("the mount has no CA")?.to_owned())
    }

    pub(crate) async fn issue(&self, vault: &Vault, role: &str) -> Result<Pair> {
        let answer =
            vault.write(&format!("{}/issue/{role}", self.mount), &json!({"common_name": "prometheus"})).await?;
        let text = |key: &str| answer["data"][key].as_str().map(str::to_owned).with_context(|| format!("no {key}"));
        Ok(Pair { certificate: text("certificate")?, key: text("private_key")? })
    }
}

/// A directory on the node whose files change like those of a mounted Secret: all at once, by replacing a symlink.
pub(crate) struct SecretVolume {
    /// As the node sees it.
    path: String,
    at: PathBuf,
    version: std::cell::Cell<u32>,
}

impl SecretVolume {
    pub(crate) fn new(cluster: &Cluster, name: &str) -> Result<Self> {
        let path = format!("/var/lib/{name}");
        let at = cluster.bed()?.nodes().first().context("no node")?.host_path(&path)?;
        fs::create_dir_all(&at)?;
        Ok(Self { path, at, version: std::cell::Cell::default() })
    }

    /// Mounts it in the controller's pods.
    pub(crate) fn mount(&self, plan: &mut Plan, at: &str) {
        plan.volumes.push(json!({"name": "tls", "hostPath": {"path": self.path, "type": "Directory"}}));
        plan.mounts.push(json!({"name": "tls", "mountPath": at, "readOnly": true}));
    }

    /// Replaces all files.
    pub(crate) fn swap(&self, files: &[(&str, &str)]) -> Result<()> {
        self.version.set(self.version.get() + 1);
        let version = format!("..v{}", self.version.get());
        fs::create_dir(self.at.join(&version))?;

        for (name, content) in files {
            fs::write(self.at.join(&version).join(name), content)?;
            let link = self.at.join(name);
            if !link.is_symlink() {
                std::os::unix::fs::symlink(format!("..data/{name}"), link)?;
            }
        }

        let new = self.at.join("..data_tmp");
        std::os::unix::fs::symlink(&version, &new)?;
        fs::rename(new, self.at.join("..data"))?;
        Ok(())
    }
}

/// Scrapes once over a new connection, with the client certificate `own`. Returns the page and the server's
/// certificate.
pub(crate) async fn scrape(ip: IpAddr, ca: &str, own: Option<&Pair>) -> Result<(String, Vec<u8>)> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(ca.as_bytes()) {
        roots.add(certificate?)?;
    }

    let builder = ClientConfig::builder_with_provider(Arc::new(testbed::tls_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    let config = match own {
        None => builder.with_no_client_auth(),
        Some(pair) => {
            let chain: Vec<_> =
                CertificateDer::pem_slice_iter(pair.certificate.as_bytes()).collect::<Result<_, _>>()?;
            builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(pair.key.as_bytes())?)?
        }
    };

    let exchange = async {
        let stream = TcpStream::connect((ip, PORT)).await.context("no connection")?;
        let connector = TlsConnector::from(Arc::new(config));
        let mut stream = connector.connect(NAME.try_into()?, stream).await.context("no handshake")?;
        let shown = stream.get_ref().1.peer_certificates().and_then(|chain| chain.first()).context("nothing shown")?;
        let shown = shown.to_vec();
        stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: kubernetes-vault\r\nConnection: close\r\n\r\n").await?;

        let mut page = String::new();
        // rustls reports a connection that ends without close_notify as an error.
        stream.read_to_string(&mut page).await.context("no page")?;
        ensure!(page.starts_with("HTTP/1.1 200 OK"), "{page}");
        Ok((page, shown))
    };
    timeout(SCRAPE_LIMIT, exchange).await.context("no page in time")?
}
