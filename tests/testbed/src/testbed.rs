//! A testbed: control plane, Vault and nodes.

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use kube::Client;
use tokio::process::Command;

use crate::agent::{
    AgentOptions, FEATURE_SINCE_MINOR, Image, Images, KUBELET_RESTART_BASE, KUBELET_VOLUME_REFRESH, NodeAgent,
    QUOTES_SINCE_MINOR, agent_of,
};
use crate::control_plane::{API_PORT, ControlPlane, ControlPlaneOptions};
use crate::network;
use crate::sandbox;
use crate::vault::{Vault, VaultOptions};

/// The settings of a testbed.
#[derive(Debug)]
pub struct Builder {
    images: Images,
    vault: Option<VaultOptions>,
    nodes: u8,
    control_plane: ControlPlaneOptions,
    restart_base: Duration,
    ipv6: bool,
    volume_refresh: Duration,
    names: Vec<(String, String)>,
    errors: Vec<anyhow::Error>,
}

/// A running testbed. [`Testbed::stop`] ends its processes; otherwise they end with the sandbox.
pub struct Testbed {
    control_plane: ControlPlane,
    vault: Option<Vault>,
    nodes: Vec<NodeAgent>,
    kubelet_minor: u32,
    client: Client,
    directory: PathBuf,
}

impl Default for Builder {
    fn default() -> Self {
        Self {
            images: Images::default(),
            vault: Some(VaultOptions::default()),
            nodes: 1,
            control_plane: ControlPlaneOptions::default(),
            restart_base: KUBELET_RESTART_BASE,
            ipv6: false,
            volume_refresh: KUBELET_VOLUME_REFRESH,
            names: Vec::new(),
            errors: Vec::new(),
        }
    }
}

impl Builder {
    /// Maps an image to a local program.
    #[must_use]
    pub fn image(mut self, name: &str, image: Image) -> Self {
        self.errors.extend(self.images.add(name, image).err());
        self
    }

    #[must_use]
    pub fn vault(mut self, options: VaultOptions) -> Self {
        self.vault = Some(options);
        self
    }

    #[must_use]
    pub fn without_vault(mut self) -> Self {
        self.vault = None;
        self
    }

    /// The number of nodes that run pods. Zero is enough for simulated pods.
    #[must_use]
    pub fn nodes(mut self, nodes: u8) -> Self {
        self.nodes = nodes;
        self
    }

    #[must_use]
    pub fn control_plane(mut self, options: ControlPlaneOptions) -> Self {
        self.control_plane = options;
        self
    }

    /// The delay before a container's second restart. Default: ten seconds, as in a kubelet.
    #[must_use]
    pub fn restart_base(mut self, base: Duration) -> Self {
        self.restart_base = base;
        self
    }

    /// How often volumes are updated from ConfigMaps and Secrets. Default: once a minute.
    #[must_use]
    pub fn volume_refresh(mut self, period: Duration) -> Self {
        self.volume_refresh = period;
        self
    }

    /// Gives each pod an additional IPv6 address. The servers only use IPv4.
    #[must_use]
    pub fn ipv6(mut self) -> Self {
        self.ipv6 = true;
        self
    }

    /// Adds a name to the hosts file of each pod.
    #[must_use]
    pub fn host(mut self, ip: Ipv4Addr, name: &str) -> Self {
        self.names.push((ip.to_string(), name.to_owned()));
        self
    }

    /// Starts all servers and waits until pods can be created.
    pub async fn start(mut self) -> Result<Testbed> {
        if !self.errors.is_empty() {
            return Err(self.errors.remove(0));
        }

        // Fails if the program has already chosen a provider.
        let _ = crate::tls_provider().install_default();
        let servers = sandbox::servers()?;
        let (number, directory) = sandbox::claim_directory()?;
        let ip = network::server_ip(number);
        network::add_address(ip).await?;

        if self.ipv6 {
            network::add_ipv6().await?;
        }

        let folder = |name: &str| -> Result<PathBuf> {
            let path = directory.join(name);
            fs::create_dir(&path).with_context(|| format!("cannot create {}", path.display()))?;
            Ok(path)
        };

        let (plane_folder, vault_folder, kubelets) = (folder("control-plane")?, folder("vault")?, folder("nodes")?);
        let vault = async {
            let Some(options) = &self.vault else {
                return Ok(None);
            };
            Vault::start(&servers.vault, options, vault_folder, ip).await.map(Some)
        };

        let options = self.control_plane.clone();
        let plane = ControlPlane::start(servers.clone(), options, plane_folder, ip);
        let (control_plane, vault) = tokio::try_join!(plane, vault)?;
        let client = control_plane.client(&control_plane.kubeconfig()).await?;

        // The only prebuilt API server may be 1.34, whose own kubelet starts no container with one of our variables.
        let minor = control_plane.minor_version();
        let kubelet_minor = if minor == FEATURE_SINCE_MINOR { QUOTES_SINCE_MINOR } else { minor };
        let mut testbed = Testbed { control_plane, vault, nodes: Vec::new(), kubelet_minor, client, directory };
        for index in 0..self.nodes {
            testbed.start_node(&self, number, index, &kubelets).await?;
        }

        Ok(testbed)
    }
}

impl Testbed {
    /// The nodes have the image `busybox`: this machine's shell and tools.
    #[must_use]
    pub fn builder() -> Builder {
        Builder::default().image("busybox", Image::new("/bin/sh"))
    }

    /// A client with all permissions.
    #[must_use]
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.control_plane.kubeconfig()
    }

    #[must_use]
    pub fn control_plane(&self) -> &ControlPlane {
        &self.control_plane
    }

    /// Fails if the testbed has no Vault.
    pub fn vault(&self) -> Result<&Vault> {
        self.vault.as_ref().context("this testbed was built without Vault")
    }

    #[must_use]
    pub fn nodes(&self) -> &[NodeAgent] {
        &self.nodes
    }

    /// Like [`ControlPlane::is_at_least`], for the kubelet that the nodes act as.
    #[must_use]
    pub fn kubelet_is_at_least(&self, minor_version: u32) -> bool {
        crate::runner::is_new_enough(self.kubelet_minor, minor_version)
    }

    /// The node that runs or has run a pod.
    pub fn node_of(&self, namespace: &str, pod: &str) -> Result<&NodeAgent> {
        agent_of(&self.nodes, namespace, pod)
    }

    /// The output of a container since its last start.
    pub fn logs(&self, namespace: &str, pod: &str, container: &str) -> Result<String> {
        self.node_of(namespace, pod)?.logs(namespace, pod, container)
    }

    /// A directory for files of a case, which is removed with the sandbox.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Runs kubectl as administrator, and returns its output.
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        let output = Command::new(self.control_plane.kubectl())
            .args(arguments)
            .env("KUBECONFIG", self.kubeconfig())
            .env("HOME", &self.directory)
            .output()
            .await
            .context("cannot start kubectl")?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        ensure!(output.status.success(), "kubectl {}: {}", arguments.join(" "), text(&output.stderr));
        Ok(text(&output.stdout))
    }

    /// Writes a `kubectl` into `directory` with `exec` and more options of `logs`, which the nodes do not serve.
    pub fn write_kubectl(&self, directory: &Path) -> Result<()> {
        let (path, real) = (directory.join("kubectl"), self.control_plane.kubectl().display());
        let script = format!("#!/usr/bin/env bash\nkubectl='{real}'\n{}", include_str!("kubectl.sh"));
        fs::write(&path, script).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?)
    }

    /// `KUBECONFIG`, `VAULT_ADDR`, `VAULT_TOKEN` and, with TLS, `VAULT_CACERT`.
    pub fn variables(&self) -> Result<Vec<(String, String)>> {
        let mut variables = vec![("KUBECONFIG".to_owned(), self.kubeconfig().display().to_string())];
        if let Some(vault) = &self.vault {
            variables.push(("VAULT_ADDR".to_owned(), vault.address().to_owned()));
            variables.push(("VAULT_TOKEN".to_owned(), crate::vault::ROOT_TOKEN.to_owned()));

            if let Some(ca) = vault.ca() {
                let path = self.directory.join("vault-ca.crt");
                fs::write(&path, ca).with_context(|| format!("cannot write {}", path.display()))?;
                variables.push(("VAULT_CACERT".to_owned(), path.display().to_string()));
            }
        }

        Ok(variables)
    }

    pub async fn stop(&self) {
        for node in &self.nodes {
            node.stop();
        }

        let vault = async {
            if let Some(vault) = &self.vault {
                vault.stop().await;
            }
        };
        tokio::join!(self.control_plane.stop(), vault);
    }

    async fn start_node(&mut self, builder: &Builder, number: u8, index: u8, kubelets: &Path) -> Result<()> {
        let node = format!("node-{}", index + 1);
        let node_ip = network::node_ip(number, index);
        network::add_address(node_ip).await?;

        let directory = kubelets.join(&node).join("kubelet");
        fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;

        // A separate user, so that the node's requests can be distinguished in the audit log.
        let kubeconfig = self.control_plane.kubeconfig_for(&format!("system:node:{node}"))?;
        let agent = NodeAgent::start(AgentOptions {
            client: self.control_plane.client(&kubeconfig).await?,
            node,
            node_ip,
            minor_version: self.kubelet_minor,
            images: builder.images.clone(),
            directory,
            api_server: (self.control_plane.ip(), API_PORT),
            restart_base: builder.restart_base,
            ipv6: builder.ipv6,
            volume_refresh: builder.volume_refresh,
            names: builder.names.clone(),
        })
        .await?;

        self.nodes.push(agent);
        Ok(())
    }
}
