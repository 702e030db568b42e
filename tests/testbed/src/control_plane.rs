//! The control plane: etcd, kube-apiserver, kube-controller-manager and kube-scheduler.
//!
//! The API server stops before etcd, because otherwise it would wait for it.

mod audit;
mod flags;

pub use audit::Request;
pub(crate) use flags::API_PORT;
pub use flags::ControlPlaneOptions;

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, ServiceAccount};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Api, Client, Config};
use serde_json::json;
use tokio::sync::Mutex;

use crate::pki::{Authority, Pair, signing_key};
use crate::process::{Server, poll_until};
use crate::servers::Servers;

/// The group with all permissions.
const ADMINISTRATORS: &str = "system:masters";
/// Starts took up to 25 s on busy cores.
const START_LIMIT: Duration = Duration::from_secs(120);
/// The time for a server to stop before it is killed.
const STOP_GRACE: Duration = Duration::from_secs(5);
pub struct ControlPlane {
    servers: Servers,
    options: ControlPlaneOptions,
    directory: PathBuf,
    ip: Ipv4Addr,
    authority: Authority,
    etcd: Mutex<Option<Server>>,
    api_server: Mutex<Option<Server>>,
    others: Mutex<Vec<Server>>,
}

impl ControlPlane {
    /// Starts all servers and waits until pods can be created.
    pub(crate) async fn start(
        servers: Servers,
        options: ControlPlaneOptions,
        directory: PathBuf,
        ip: Ipv4Addr,
    ) -> Result<Self> {
        let plane = Self {
            servers,
            options,
            authority: Authority::new("testbed")?,
            etcd: Mutex::new(None),
            api_server: Mutex::new(None),
            others: Mutex::new(Vec::new()),
            directory,
            ip,
        };
        plane.write_files()?;

        let etcd = Server::spawn("etcd", &plane.servers.etcd, &flags::etcd(&plane.directory, ip), &plane.directory)?;
        *plane.etcd.lock().await = Some(etcd);
        plane.start_api_server().await?;
        plane.start_others().await?;
        plane.wait_until_pods_can_be_created().await?;
        Ok(plane)
    }

    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.directory.join("kubeconfig")
    }

    #[must_use]
    pub fn url(&self) -> String {
        format!("https://{}:{API_PORT}", self.ip)
    }

    #[must_use]
    pub fn ip(&self) -> Ipv4Addr {
        self.ip
    }

    /// 36 for Kubernetes 1.36. A case uses [`is_at_least`](Self::is_at_least) instead, so that the runner learns of its branch.
    #[must_use]
    pub fn minor_version(&self) -> u32 {
        self.servers.kubernetes_minor
    }

    #[must_use]
    pub fn is_at_least(&self, minor_version: u32) -> bool {
        crate::runner::is_new_enough(self.minor_version(), minor_version)
    }

    /// The version of the API in which this server has MutatingAdmissionPolicy.
    #[must_use]
    pub fn mutating_policy_version(&self) -> &'static str {
        if self.is_at_least(36) { "v1" } else { "v1beta1" }
    }

    /// The audit log, with a JSON object for each request, if [`ControlPlaneOptions::audit`] is set.
    #[must_use]
    pub fn audit_log(&self) -> PathBuf {
        self.directory.join("audit.log")
    }

    /// All requests so far, if [`ControlPlaneOptions::audit`] is set.
    pub fn audited(&self) -> Result<Vec<Request>> {
        audit::read(&self.audit_log())
    }

    /// The key that signs service account tokens: P-256, as PEM.
    pub fn signing_key(&self) -> Result<String> {
        Ok(std::fs::read_to_string(self.directory.join("accounts.key"))?)
    }

    /// After its next start, the API server signs with a new key. It still accepts the old ones.
    pub fn rotate_signing_key(&self) -> Result<()> {
        let (private, public) = crate::pki::signing_key()?;
        let accepted = self.directory.join("accounts.pub");
        std::fs::write(&accepted, std::fs::read_to_string(&accepted)? + &public)?;
        Ok(std::fs::write(self.directory.join("accounts.key"), private)?)
    }

    /// The directory of the servers' logs.
    #[must_use]
    pub fn logs(&self) -> &Path {
        &self.directory
    }

    /// The CA of the API server, as PEM.
    #[must_use]
    pub fn ca(&self) -> String {
        self.authority.pem()
    }

    #[must_use]
    pub fn kubectl(&self) -> &Path {
        &self.servers.kubectl
    }

    /// The CA with its key, as PEM.
    #[must_use]
    pub fn ca_bundle(&self) -> String {
        self.authority.bundle()
    }

    /// A kubeconfig for another administrator, who is visible in the audit log.
    pub fn kubeconfig_for(&self, user: &str) -> Result<PathBuf> {
        let path = self.directory.join(format!("{}.kubeconfig", user.replace(':', "-")));
        self.write_kubeconfig(&path, &self.authority.client(user, ADMINISTRATORS)?)?;
        Ok(path)
    }

    pub async fn client(&self, kubeconfig: &Path) -> Result<Client> {
        let kubeconfig = Kubeconfig::read_from(kubeconfig)?;
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
        // The private network is not reachable through the user's proxy.
        config.proxy_url = None;
        Ok(Client::try_from(config)?)
    }

    /// Starts or restarts the API server, and waits until it is ready.
    pub async fn start_api_server(&self) -> Result<()> {
        let mut slot = self.api_server.lock().await;
        ensure!(slot.is_none(), "the API server is already running");

        let flags = flags::api_server(&self.directory, self.ip, self.servers.kubernetes_minor, &self.options);
        let server = Server::spawn("kube-apiserver", &self.servers.api_server, &flags, &self.directory)?;
        let server = slot.insert(server);
        let client = self.client(&self.kubeconfig()).await?;
        server.wait_until("answer on /readyz", START_LIMIT, || ready(client.clone())).await
    }

    /// Stops the API server with SIGTERM.
    pub async fn stop_api_server(&self) {
        if let Some(mut server) = self.api_server.lock().await.take() {
            server.stop(STOP_GRACE).await;
        }
    }

    /// Kills the API server, like a crash.
    pub async fn kill_api_server(&self) {
        if let Some(mut server) = self.api_server.lock().await.take() {
            server.kill().await;
        }
    }

    /// Kills the API server, the controller manager and the scheduler, like a crash of their machine. etcd keeps
    /// running.
    ///
    /// If only the API server crashes several times within two minutes, the others wait up to a minute before they
    /// reconnect (client-go's reflector), and no pod is scheduled or replaced in that time.
    pub async fn crash(&self) {
        self.kill_api_server().await;
        for mut server in std::mem::take(&mut *self.others.lock().await) {
            server.kill().await;
        }
    }

    /// Starts the servers again after [`Self::crash`], and waits until the API server is ready.
    pub async fn recover(&self) -> Result<()> {
        self.start_api_server().await?;
        self.start_others().await
    }

    pub(crate) async fn stop(&self) {
        let mut others = std::mem::take(&mut *self.others.lock().await);
        futures::future::join_all(others.iter_mut().map(|server| server.stop(STOP_GRACE))).await;
        self.stop_api_server().await;
        if let Some(mut etcd) = self.etcd.lock().await.take() {
            etcd.stop(STOP_GRACE).await;
        }
    }

    async fn start_others(&self) -> Result<()> {
        let (directory, ip) = (&self.directory, self.ip);
        let manager = flags::controller_manager(directory, ip, self.minor_version(), &self.options);
        let scheduler = flags::scheduler(directory, ip, self.minor_version());
        self.others.lock().await.extend([
            Server::spawn("kube-controller-manager", &self.servers.controller_manager, &manager, directory)?,
            Server::spawn("kube-scheduler", &self.servers.scheduler, &scheduler, directory)?,
        ]);

        Ok(())
    }

    /// Pods need the `default` ServiceAccount, and their token volume needs the ConfigMap with the CA.
    async fn wait_until_pods_can_be_created(&self) -> Result<()> {
        let client = self.client(&self.kubeconfig()).await?;
        let accounts: Api<ServiceAccount> = Api::namespaced(client.clone(), "default");
        let maps: Api<ConfigMap> = Api::namespaced(client, "default");
        let mut others = self.others.lock().await;
        let manager = others.first_mut().context("no controller-manager")?;

        manager
            .wait_until("default ServiceAccount", START_LIMIT, || async {
                accounts.get("default").await?;
                maps.get("kube-root-ca.crt").await?;
                Ok(())
            })
            .await
    }

    fn write_files(&self) -> Result<()> {
        let (private, public) = signing_key()?;
        let names = ["kubernetes", "kubernetes.default", "kubernetes.default.svc", "localhost"];
        let addresses = [self.ip, crate::network::KUBERNETES_SERVICE_IP, Ipv4Addr::LOCALHOST];
        let serving = self.authority.server("kube-apiserver", &names, &addresses)?;
        for (name, content) in [
            ("ca.crt", &self.authority.pem()),
            ("apiserver.crt", &serving.certificate),
            ("apiserver.key", &serving.key),
            ("accounts.key", &private),
            ("accounts.pub", &public),
            ("audit-policy.yaml", &flags::AUDIT_POLICY.to_owned()),
        ] {
            let path = self.directory.join(name);
            fs::write(&path, content).with_context(|| format!("cannot write {}", path.display()))?;
        }

        let admin = self.authority.client("testbed-admin", ADMINISTRATORS)?;
        self.write_kubeconfig(&self.kubeconfig(), &admin)?;

        // These user names have only their default permissions in Kubernetes.
        for user in ["system:kube-controller-manager", "system:kube-scheduler"] {
            let path = self.directory.join(format!("{}.kubeconfig", user.replace(':', "-")));
            self.write_kubeconfig(&path, &self.authority.client(user, "testbed")?)?;
        }

        Ok(())
    }

    /// Embeds all certificates, so that the file can be copied alone.
    fn write_kubeconfig(&self, path: &Path, user: &Pair) -> Result<()> {
        let base64 = |text: &str| ByteString(text.as_bytes().to_vec());
        let content = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "testbed",
            "clusters": [{"name": "testbed", "cluster": {
                "server": self.url(),
                "certificate-authority-data": base64(&self.authority.pem()),
            }}],
            "users": [{"name": "testbed", "user": {
                "client-certificate-data": base64(&user.certificate),
                "client-key-data": base64(&user.key),
            }}],
            "contexts": [{"name": "testbed", "context": {"cluster": "testbed", "user": "testbed"}}],
        });
        fs::write(path, content.to_string()).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Waits until the API server is ready.
    pub async fn wait_until_ready(&self, limit: Duration) -> Result<()> {
        let client = self.client(&self.kubeconfig()).await?;
        poll_until("ready API server", limit, || async { Ok(ready(client.clone()).await.ok()) }).await
    }
}

async fn ready(client: Client) -> Result<()> {
    let request = http::Request::get("/readyz").body(Vec::new())?;
    client.request_text(request).await?;
    Ok(())
}
