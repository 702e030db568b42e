//! The servers that the cases share: an API server, and a Vault set up as for the Go version.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU16, Ordering};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use testbed::network::BRIDGE_IP;
use testbed::{ControllerPolicy, ROOT_TOKEN, Testbed, TokenRole, Vault, fake_pods};

use crate::helpers::tls::TlsProxy;

pub(crate) const ROLE: &str = "sample-app";
/// The PKI mount with the CA of [`World::front`].
pub(crate) const PKI: &str = "root-ca";

pub(crate) struct World {
    pub(crate) bed: Testbed,
    pub(crate) vault: String,
    pub(crate) front: TlsProxy,
    pub(crate) role_id: String,
    /// The controller's token, with the policy from the documentation of the Go version.
    pub(crate) token: String,
    pub(crate) http: reqwest::Client,
    numbers: AtomicU16,
}

/// A TLS proxy for Vault, with a certificate from Vault's own PKI, for `vaultCABackends`.
async fn front(vault: &Vault, listener: SocketAddr) -> Result<TlsProxy> {
    let ip = IpAddr::V4(BRIDGE_IP);
    vault.write(&format!("sys/mounts/{PKI}"), &json!({"type": "pki"})).await?;

    let root = json!({"common_name": "compat", "key_type": "ec", "key_bits": 256});
    vault.write(&format!("{PKI}/root/generate/internal"), &root).await?;

    let role = json!({"allow_any_name": true, "enforce_hostnames": false, "key_type": "ec", "key_bits": 256});
    vault.write(&format!("{PKI}/roles/vault"), &role).await?;

    let request =
        json!({"common_name": "vault", "ip_sans": ip.to_string(), "ttl": "24h", "private_key_format": "pkcs8"});
    let issued = vault.write(&format!("{PKI}/issue/vault"), &request).await?;
    let text = |key: &str| issued["data"][key].as_str().with_context(|| format!("no {key}"));
    TlsProxy::start(ip, (text("certificate")?, text("private_key")?, text("issuing_ca")?), listener).await
}

pub(crate) struct Wrapped {
    pub(crate) token: String,
    pub(crate) creation_time: String,
    pub(crate) ttl: i64,
}

impl World {
    pub(crate) async fn start() -> Result<Self> {
        // Pods are simulated or are processes of a case.
        let bed = Testbed::builder().nodes(0).start().await?;
        let vault = bed.vault()?;
        let role_id = vault.set_up_app(ROLE).await?;

        let token = vault.create_controller_token(ControllerPolicy::Minimal, &TokenRole::default()).await?;
        let address = vault.address().to_owned();
        let listener = address.strip_prefix("http://").context("Vault serves TLS itself")?.parse()?;
        let front = front(vault, listener).await?;
        let http = reqwest::Client::builder().no_proxy().build()?;
        Ok(Self { bed, vault: address, front, role_id, token, http, numbers: AtomicU16::new(1) })
    }

    /// A number that no other case uses.
    pub(crate) fn next_number(&self) -> u16 {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn next_ip(&self) -> IpAddr {
        fake_pods::simulated_ip(self.next_number())
    }

    /// Creates a new Kubernetes namespace.
    pub(crate) async fn namespace(&self) -> Result<String> {
        let name = format!("compat-{}", self.next_number());
        fake_pods::create_namespace(&self.bed.client(), &name).await?;
        Ok(name)
    }

    /// Requests a wrapped secret_id as the Go version does.
    pub(crate) async fn wrap(&self) -> Result<Wrapped> {
        let request = self.http.put(format!("{}/v1/auth/approle/role/{ROLE}/secret-id", self.vault));
        let request = request.header("X-Vault-Token", ROOT_TOKEN).header("X-Vault-Wrap-TTL", "60s").body("{}");
        let answer: Value = request.send().await?.error_for_status()?.json().await?;
        let info = &answer["wrap_info"];
        let text = |key: &str| Some(info[key].as_str()?.to_owned());

        Ok(Wrapped {
            token: text("token").context("no token")?,
            creation_time: text("creation_time").context("no creation_time")?,
            ttl: info["ttl"].as_i64().context("no ttl")?,
        })
    }

    pub(crate) async fn unwrap(&self, wrapped: &Wrapped) -> Result<()> {
        let request = self.http.put(format!("{}/v1/sys/wrapping/unwrap", self.vault));
        request.header("X-Vault-Token", &wrapped.token).send().await?.error_for_status()?;
        Ok(())
    }
}

impl Wrapped {
    /// The push of the Go version; `cas` is JSON.
    pub(crate) fn body(&self, vault: &str, cas: &str) -> String {
        let Self { token, creation_time, ttl } = self;
        format!(
            r#"{{"token":"{token}","creationTime":"{creation_time}","ttl":{ttl},"vaultAddr":"{vault}","vaultCAs":{cas}}}"#
        )
    }
}
