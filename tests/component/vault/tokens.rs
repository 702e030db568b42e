//! Which tokens the adapter refuses, with cause and remedy.

use anyhow::{Result, ensure};
use domain::vault_error::VaultError;
use serde_json::json;
use testbed::{ControllerPolicy, ROOT_TOKEN};
use vault::Login;

use crate::helpers::fault_proxy::FaultProxy;
use crate::helpers::suite::Suite;
use crate::helpers::vault_adapter::{Adapter, options, plain, static_token, vault_error};

testbed::cases! {
    Shared: a_root_token_is_refused,
    Shared: a_non_renewable_token_is_refused,
    Shared: a_token_without_a_token_role_is_refused,
    Shared: a_token_role_with_a_max_ttl_is_refused,
    Shared: a_token_role_without_a_period_is_refused,
    Shared: an_unreadable_token_role_is_refused,
    Shared: an_unknown_token_is_refused,
    Shared: a_revoked_token_does_not_refuse_the_role,
}

async fn refused(suite: &Suite, token: &str, words: &[&str]) -> Result<()> {
    let text = Adapter::fatal(options(suite, token)?).await?;
    for word in words {
        ensure!(text.contains(word), "{word:?} is not in {text:?}");
    }
    ensure!(!text.contains(token), "the token is in the message");
    Ok(())
}

async fn a_root_token_is_refused(suite: &Suite) -> Result<()> {
    refused(suite, ROOT_TOKEN, &["vault.token must not be used", "root token", "vault token create -role"]).await
}

async fn a_non_renewable_token_is_refused(suite: &Suite) -> Result<()> {
    let body = json!({"policies": ["default"], "renewable": false, "ttl": "1h"});
    let token = suite.create_token("auth/token/create", body).await?;
    refused(suite, &token, &["not renewable", "renewable=true", "not created from a token role"]).await
}

async fn a_token_without_a_token_role_is_refused(suite: &Suite) -> Result<()> {
    let token = suite.create_token("auth/token/create", json!({"policies": ["default"], "period": "1h"})).await?;
    refused(suite, &token, &["not created from a token role", "vault.skipTokenRoleNameValidation"]).await?;
    let mut options = options(suite, &token)?;
    options.login = Login::Token { token: token.as_str().into(), skip_token_role: true };
    Adapter::ready(options).await?.stop().await
}

async fn a_token_role_with_a_max_ttl_is_refused(suite: &Suite) -> Result<()> {
    let token = suite.token_of_role(json!({"period": "1h", "explicit_max_ttl": "2h", "renewable": true})).await?;
    refused(suite, &token, &["explicit max TTL", "explicit_max_ttl=0"]).await
}

async fn a_token_role_without_a_period_is_refused(suite: &Suite) -> Result<()> {
    let token = suite.token_of_role(json!({"renewable": true})).await?;
    refused(suite, &token, &["has no period", "set period="]).await
}

async fn an_unreadable_token_role_is_refused(suite: &Suite) -> Result<()> {
    let name = suite.name("hidden");
    let path = format!("auth/token/roles/{name}");
    suite.vault()?.write(&path, &json!({"period": "1h", "renewable": true})).await?;
    let token = suite.create_token(&format!("auth/token/create/{name}"), json!({"policies": ["default"]})).await?;
    refused(suite, &token, &["cannot be read", "permission denied", &format!("allow read on {path}")]).await
}

async fn an_unknown_token_is_refused(suite: &Suite) -> Result<()> {
    let unknown = "hvs.this-token-was-never-made";
    refused(suite, unknown, &["Vault refuses vault.token", "provide a valid token"]).await
}

async fn a_revoked_token_does_not_refuse_the_role(suite: &Suite) -> Result<()> {
    let proxy = FaultProxy::start(suite).await?;
    let (token, role) = (suite.token(ControllerPolicy::Full).await?, suite.approle("revoked").await?);
    let adapter = Adapter::ready(plain(&proxy.url(), static_token(&token))).await?;
    suite.vault()?.write("auth/token/revoke", &json!({"token": token})).await?;

    let found = vault_error(adapter.wrap(&role).await?)?;
    ensure!(matches!(found, VaultError::NotLoggedIn(_)) && !found.concerns_role_alone(), "{found:?}");

    // The adapter does not use the revoked token again.
    let asked = proxy.seen("/secret-id").len();
    let found = vault_error(adapter.wrap(&role).await?)?;
    ensure!(matches!(found, VaultError::NotLoggedIn(_)), "{found:?}");
    ensure!(proxy.seen("/secret-id").len() == asked, "Vault was asked again");
    adapter.stop().await
}
