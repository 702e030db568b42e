//! The Vault of a cluster: its address for pods, and what it has issued.

use std::ops::Deref;

use anyhow::Result;
use futures::future::ready;
use futures::{StreamExt as _, stream};
use serde_json::{Value, json};
use testbed::VaultApi;

/// Parallel lookups.
const PARALLEL: usize = 16;

pub struct Vault {
    api: VaultApi,
    pub for_pods: String,
    /// The CA of its certificate, PEM.
    pub ca: Option<String>,
}

impl Deref for Vault {
    type Target = VaultApi;

    fn deref(&self) -> &VaultApi {
        &self.api
    }
}

impl Vault {
    pub fn new(address: &str, for_pods: &str, token: &str, ca: Option<String>) -> Result<Self> {
        Ok(Self { api: VaultApi::new(address, token, ca.as_deref())?, for_pods: for_pods.to_owned(), ca })
    }

    /// The accessors of a role's secret_ids.
    pub async fn secret_ids(&self, mount: &str, role: &str) -> Result<Vec<String>> {
        self.list(&format!("auth/{mount}/role/{role}/secret-id")).await
    }

    /// The accessors of the tokens issued to a role: one for each secret_id that was used.
    pub async fn logins(&self, mount: &str, role: &str) -> Result<Vec<String>> {
        let path = format!("auth/{mount}/login");
        self.tokens(|data| data["path"] == path.as_str() && data["meta"]["role_name"] == role).await
    }

    /// The accessors of the tokens for which `is_such` holds.
    pub async fn tokens(&self, is_such: impl Fn(&Value) -> bool) -> Result<Vec<String>> {
        let accessors = self.list("auth/token/accessors").await?;
        let looked_up = stream::iter(accessors).map(|accessor| async {
            // Other cases' tokens may expire meanwhile.
            let answer = self.write("auth/token/lookup-accessor", &json!({"accessor": accessor})).await.ok()?;
            is_such(&answer["data"]).then_some(accessor)
        });
        Ok(looked_up.buffer_unordered(PARALLEL).filter_map(ready).collect().await)
    }
}
