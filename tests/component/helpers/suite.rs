//! The servers that all cases share, and unique names and addresses.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use futures::future::LocalBoxFuture;
use testbed::fake_pods::simulated_ip;
use testbed::{ControllerPolicy, Testbed, TokenRole, Vault, VaultOptions, poll_until};

pub(crate) type Case = for<'a> fn(&'a Suite) -> LocalBoxFuture<'a, Result<()>>;

/// A limit for busy machines; cases wait for events, not for time to pass.
pub(crate) const LIMIT: Duration = Duration::from_secs(45);

/// The cases of a module, each with the names of the module and of its function.
macro_rules! cases {
    ($list:ident: $($name:ident),* $(,)?) => {
        pub(crate) const $list: &[(&str, &str, crate::helpers::suite::Case)] =
            &[$((module_path!(), stringify!($name), |suite| Box::pin($name(suite)))),*];
    };
}
pub(crate) use cases;

pub(crate) struct Suite {
    pub(crate) bed: Testbed,
    ca_file: PathBuf,
    next: AtomicU16,
}

impl Suite {
    pub(crate) async fn start() -> Result<Self> {
        let bed = Testbed::builder().nodes(0).vault(VaultOptions { tls: true, lasting: false }).start().await?;
        bed.vault()?.enable_approle().await?;
        testbed::fake_node::register(&bed.client()).await?;
        let ca_file = bed.directory().join("vault-ca.pem");
        std::fs::write(&ca_file, bed.vault()?.ca().context("Vault serves no TLS")?)?;
        Ok(Self { bed, ca_file, next: AtomicU16::new(1) })
    }

    pub(crate) fn vault(&self) -> Result<&Vault> {
        self.bed.vault()
    }

    /// The CA of Vault's certificate.
    pub(crate) fn ca_file(&self) -> PathBuf {
        self.ca_file.clone()
    }

    /// A number that no other case has.
    pub(crate) fn number(&self) -> u16 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn name(&self, stem: &str) -> String {
        format!("{stem}-{}", self.number())
    }

    /// An unused address for one pod or process.
    pub(crate) fn address(&self) -> IpAddr {
        simulated_ip(self.number() + 256)
    }

    /// A periodic controller token with a token role of its own.
    pub(crate) async fn token(&self, policy: ControllerPolicy) -> Result<String> {
        let role = TokenRole { name: self.name("controller"), period: "6h".into() };
        self.vault()?.create_controller_token(policy, &role).await
    }

    pub(crate) async fn approle(&self, stem: &str) -> Result<String> {
        let name = self.name(stem);
        self.vault()?.create_approle("approle", &name, &["default"]).await?;
        Ok(name)
    }

    /// The accessors of the role's secret_ids.
    pub(crate) async fn secret_ids(&self, role: &str) -> Result<Vec<String>> {
        self.vault()?.list(&format!("auth/approle/role/{role}/secret-id")).await
    }

    pub(crate) async fn wait_for_secret_ids(&self, role: &str, count: usize) -> Result<()> {
        let what = format!("{count} secret_ids of {role}");
        poll_until(&what, LIMIT, || async {
            match self.secret_ids(role).await {
                // Vault's list is no snapshot: this error appears while a secret_id is being destroyed.
                Err(error) if format!("{error:#}").contains("no content found at the index") => Ok(None),
                found => Ok((found?.len() == count).then_some(())),
            }
        })
        .await
    }
}
