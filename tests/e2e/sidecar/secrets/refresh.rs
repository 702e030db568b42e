//! `keep` updates the files of KV secrets and certificates.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, RootCertStore};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::setup::{Plan, Setup};
use support::installation::workload::KEEP;
use support::process::Process;
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio_rustls::TlsConnector;

use crate::helpers::secret_pod::{APP, SecretPod, allow};

testbed::cases! {
    #[slow] Testbed: a_tls_server_gets_a_new_certificate_in_time,
    #[slow] Testbed: a_server_that_watches_its_files_follows_each_change,
    Testbed: keep_follows_vault_kv_put,
    Testbed: a_certificate_has_the_pods_name_and_address,
}

const HOST: &str = "shop.example";
const PORT: u16 = 8443;
/// A third of it is left for `keep` and the server's restart, on a busy machine.
const CERTIFICATE_TTL: &str = "30s";
/// Restarts OpenSSL's server when the files change.
const TLS_SERVER: &str = r#"cd /vault/secrets
while :; do
    loaded=$(readlink ..data)
    openssl s_server -www -accept 8443 -cert tls.crt -key tls.key &
    while [ "$(readlink ..data)" = "$loaded" ]; do sleep 0.5; done
    kill $! && wait
done"#;

async fn a_tls_server_gets_a_new_certificate_in_time(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("tls-server")).await?;
    let vault = &cluster.vault;
    vault.write("sys/mounts/shop-pki", &json!({"type": "pki"})).await?;

    let root = json!({"common_name": "shop", "key_type": "ec", "ttl": "1h"});
    let root = vault.write("shop-pki/root/generate/internal", &root).await?;
    let ca = root["data"]["certificate"].as_str().context("Vault's answer has no certificate")?;

    let role = json!({"allowed_domains": HOST, "allow_bare_domains": true, "key_type": "ec", "ttl": CERTIFICATE_TTL});
    vault.write("shop-pki/roles/shop", &role).await?;
    allow(&setup, &[("update", "shop-pki/issue/shop")]).await?;

    let issue = format!("shop-pki/issue/shop?common_name={HOST}");
    let files = format!("tls.crt={issue}#full_chain\ntls.key={issue}#private_key mode=0400");
    let pod = SecretPod::new(&setup, "web", &files)?.script(TLS_SERVER).create_with_keep().await?;
    pod.running().await?;

    let address = cluster.bed()?.node_of(setup.name, "web")?.network(setup.name, "web")?.ip;

    let client = tls_client(ca)?;
    let first = pod.with_logs(next_certificate(&client, address, None).await).await?;
    let second = pod.with_logs(next_certificate(&client, address, Some(&first)).await).await?;
    ensure!(second == CertificateDer::from_pem_slice(&pod.file("tls.crt").await?)?, "the server has another file");
    let issued = vault.list("shop-pki/certs").await?.len();
    ensure!(issued == 3, "expected the CA and two certificates, and Vault has {issued}");
    pod.delete().await
}

async fn a_certificate_has_the_pods_name_and_address(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("own-name")).await?;
    let vault = &cluster.vault;
    vault.write("sys/mounts/pods-pki", &json!({"type": "pki"})).await?;

    let root = json!({"common_name": "Pods", "key_type": "ec", "ttl": "1h"});
    vault.write("pods-pki/root/generate/internal", &root).await?;

    let role = json!({"allowed_domains": "svc", "allow_subdomains": true, "key_type": "ec", "ttl": "10m"});
    vault.write("pods-pki/roles/pod", &role).await?;
    allow(&setup, &[("update", "pods-pki/issue/pod")]).await?;

    // With `$$`, the kubelet leaves the variables to the init container, as it does those of an annotation.
    let files =
        "tls.crt=pods-pki/issue/pod?common_name=$$(POD_NAME).$$(POD_NAMESPACE).svc&ip_sans=$$(POD_IP)#certificate";
    let pod = SecretPod::new(&setup, "web", files)?
        .field("POD_NAME", "metadata.name")
        .field("POD_NAMESPACE", "metadata.namespace")
        .field("POD_IP", "status.podIP");
    let pod = pod.create().await?;
    pod.running().await?;

    let certificate = CertificateDer::from_pem_slice(&pod.file("tls.crt").await?)?;
    let certificate = ParsedCertificate::try_from(&certificate)?;
    let address = cluster.bed()?.node_of(setup.name, "web")?.network(setup.name, "web")?.ip;
    for name in ["web.own-name.svc".to_owned(), address.to_string()] {
        verify_server_name(&certificate, &ServerName::try_from(name)?)?;
    }
    Ok(())
}

// kube-scheduler reloads its certificate when inotify reports a change. It serves without an API server.
async fn a_server_that_watches_its_files_follows_each_change(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("reload")).await?;
    let put_certificate = async || {
        let issued = rcgen::generate_simple_self_signed([HOST.to_owned()])?;
        let files = json!({"tls.crt": issued.cert.pem(), "tls.key": issued.signing_key.serialize_pem()});
        cluster.vault.write_secret("reload/tls", &files).await?;
        tls_client(&issued.cert.pem())
    };

    let mut client = put_certificate().await?;
    let pod = SecretPod::new(&setup, "web", "tls/=secret/reload/tls")?.env("SECRET_REFRESH_INTERVAL", "1s");
    let pod = pod.create_with_keep().await?;
    pod.running().await?;

    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, support::ports::unused()));
    let mut server = Command::new(testbed::locate()?.scheduler);
    server.args(["--master=http://127.0.0.1:1", "--leader-elect=false", "--bind-address=127.0.0.1"]);
    server.arg(format!("--secure-port={}", address.port()));
    server.arg("--tls-cert-file").arg(pod.path("secrets/tls/tls.crt")?);
    server.arg("--tls-private-key-file").arg(pod.path("secrets/tls/tls.key")?);

    let server = Process::start(server)?;

    // Some programs notice only the first change.
    for change in 0..4 {
        if change > 0 {
            client = put_certificate().await?;
        }
        let is_served = async || {
            let stream = TcpStream::connect(address).await?;
            Ok(client.connect(ServerName::try_from(HOST)?, stream).await.is_ok())
        };
        pod.wait_for(&format!("certificate {change} at the server"), is_served)
            .await
            .with_context(|| server.output.printed())?;
    }
    pod.delete().await
}

fn tls_client(ca: &str) -> Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(ca.as_bytes())?)?;

    let mut config = ClientConfig::builder_with_provider(testbed::tls_provider().into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    // A resumed session would not verify the certificate.
    config.resumption = rustls::client::Resumption::disabled();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Connects until the server has another certificate than `previous`. An invalid one, also an expired one, is an error.
async fn next_certificate(
    client: &TlsConnector,
    address: Ipv4Addr,
    previous: Option<&CertificateDer<'static>>,
) -> Result<CertificateDer<'static>> {
    let found = eventually("new certificate", LIMIT, || async {
        match client.connect(ServerName::try_from(HOST)?, TcpStream::connect((address, PORT)).await?).await {
            Ok(stream) => {
                let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
                Ok(certificate.filter(|one| Some(*one) != previous).cloned().map(Ok))
            }
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => Ok(Some(Err(error))),
            // The server restarts.
            Err(error) => Err(error.into()),
        }
    });
    found.await?.context("the client refuses the server's certificate")
}

async fn keep_follows_vault_kv_put(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("follow")).await?;
    let vault = &cluster.vault;
    vault.write_secret("follow/db", &json!({"password": "first", "old": "key"})).await?;
    vault.write_secret("follow/env", &json!({"value": "first"})).await?;

    let files = "password=secret/follow/db#password\npinned=secret/follow/db?version=1#password\nall/=secret/follow/db";
    let pod = SecretPod::new(&setup, "web", files)?.variable("VALUE", "secret/follow/env#value");
    let pod = pod.env("SECRET_REFRESH_INTERVAL", "1s").create_with_keep().await?;
    pod.running().await?;

    let second = json!({"password": "second", "new": "key"});
    vault.write_secret("follow/db", &second).await?;
    pod.wait_for("new password", async || Ok(pod.file("password").await? == b"second")).await?;
    ensure!(pod.file("pinned").await? == b"first" && pod.files_in("secrets/all")? == ["new", "password"]);

    // When the variable has changed twice, `keep` has read the other secret again, too.
    let two_refreshes = async |values: [&str; 2]| {
        for value in values {
            vault.write_secret("follow/env", &json!({"value": value})).await?;
            let has_value = async || Ok(fs::read_to_string(pod.path("env/app.env")?)?.contains(value));
            pod.wait_for("new variable in its file", has_value).await?;
        }
        anyhow::Ok(fs::read_link(pod.path("secrets/..data")?)?)
    };
    let current = fs::read_link(pod.path("secrets/..data")?)?;
    vault.write_secret("follow/db", &second).await?;
    ensure!(two_refreshes(["second", "third"]).await? == current, "keep wrote files that have not changed");
    vault.delete("secret/data/follow/db").await?;
    ensure!(two_refreshes(["fourth", "fifth"]).await? == current, "keep changed the files of a deleted secret");
    pod.wait_for_log(KEEP, "deleted").await?;

    cluster.kill(setup.name, "web", KEEP).await?;
    vault.write_secret("follow/db", &json!({"password": "restored"})).await?;
    pod.wait_for("restored password", async || Ok(pod.file("password").await? == b"restored")).await?;

    if pod.has_file_key_ref() {
        ensure!(pod.printenv("VALUE").await? == "first", "a variable changed without a restart");
        cluster.kill(setup.name, "web", APP).await?;
        pod.wait_for("new variable after a restart", async || Ok(pod.printenv("VALUE").await? == "fifth")).await?;
    }
    pod.delete().await
}
