//! The servers that all cases share, and unique names and addresses.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use futures::future::LocalBoxFuture;
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::fake_pods::simulated_ip;
use testbed::{ControllerPolicy, Testbed, TokenRole, Vault, VaultOptions, poll_until};

pub(crate) type Function = for<'a> fn(&'a Suite) -> LocalBoxFuture<'a, Result<()>>;

/// A limit for busy machines; cases wait for events, not for time to pass.
pub(crate) const LIMIT: Duration = Duration::from_secs(45);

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

    /// Writes a new file.
    pub(crate) fn file(&self, stem: &str, content: impl AsRef<[u8]>) -> Result<PathBuf> {
        let path = self.bed.directory().join(self.name(stem));
        std::fs::write(&path, content)?;
        Ok(path)
    }

    /// Applies a list of objects.
    pub(crate) async fn apply(&self, items: Value) -> Result<()> {
        let path = self.file("objects", json_stream(items.as_array().context("no list of objects")?))?;
        self.bed.kubectl(&["apply", "-f", &path.display().to_string()]).await.map(drop)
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

    /// A periodic controller token with only these rules, and the permission to read its token role.
    pub(crate) async fn token_with_rules(&self, rules: &str) -> Result<String> {
        let (vault, name) = (self.vault()?, self.name("narrow"));
        let role = format!("auth/token/roles/{name}");
        vault.write_policy(&name, &format!("{rules}\npath \"{role}\" {{ capabilities = [\"read\"] }}")).await?;
        vault
            .write(&role, &json!({"allowed_policies": [name], "period": "1h", "renewable": true, "orphan": true}))
            .await?;
        vault.create_token(&name, &[&name]).await
    }

    /// A token of a token role with this definition.
    pub(crate) async fn token_of_role(&self, definition: Value) -> Result<String> {
        let name = self.name("odd");
        let rules = testbed::controller_rules(ControllerPolicy::Full, "approle", &name);
        self.vault()?.write_policy(&name, &rules).await?;
        self.vault()?.write(&format!("auth/token/roles/{name}"), &definition).await?;
        self.create_token(&format!("auth/token/create/{name}"), json!({"policies": [name]})).await
    }

    pub(crate) async fn create_token(&self, path: &str, body: Value) -> Result<String> {
        let answer = self.vault()?.write(path, &body).await?;
        let token = answer.pointer("/auth/client_token").and_then(Value::as_str);
        Ok(token.context("no token")?.to_owned())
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

    /// What Vault knows of the only `secret_id` of an AppRole.
    pub(crate) async fn first_secret_id(&self, role: &str) -> Result<Value> {
        let accessors = self.secret_ids(role).await?;
        let accessor = accessors.first().context("there is no secret_id")?;
        let path = format!("auth/approle/role/{role}/secret-id-accessor/lookup");
        Ok(self.vault()?.write(&path, &json!({"secret_id_accessor": accessor})).await?["data"].take())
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

/// Runs `case` on a runtime of its own, so that it can move the time.
pub(crate) fn with_own_time(case: impl AsyncFnOnce() -> Result<()> + Send) -> Result<()> {
    let run = || tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(case());
    std::thread::scope(|scope| scope.spawn(run).join().map_err(|_| anyhow::anyhow!("the case panicked"))?)
}
