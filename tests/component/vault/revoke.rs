//! Revoking a secret_id under our policy, under the Go version's, and with no way to revoke.

use anyhow::{Context as _, Result, ensure};
use delivery::ports::{Revocation, SecretIssuer as _};
use domain::ids::RoleName;
use domain::ledger::Accessors;
use reqwest::Method;
use secrecy::{ExposeSecret as _, SecretString};
use testbed::ControllerPolicy;

use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::suite::Suite;
use crate::helpers::vault_adapter::{Adapter, options, plain, static_token};

testbed::cases! {
    Shared: our_policy_allows_to_destroy_a_secret_id,
    Shared: a_missing_secret_id_counts_as_destroyed,
    Shared: the_go_versions_policy_leads_to_unwrapping,
    Shared: without_token_and_right_a_secret_id_expires,
    Shared: a_failed_destroy_falls_back_to_unwrapping,
}

async fn our_policy_allows_to_destroy_a_secret_id(suite: &Suite) -> Result<()> {
    let role = suite.approle("destroyed").await?;
    let adapter = Adapter::ready(options(suite, &suite.token(ControllerPolicy::Full).await?)?).await?;
    let (gone, kept) = (adapter.wrap(&role).await??, adapter.wrap(&role).await??);
    let how = adapter.handle.revoke(&RoleName::parse(&role)?, &gone.accessors, Some(gone.token)).await;
    ensure!(how == Revocation::Destroyed, "{how:?}");

    let kept = kept.accessors.secret_id.context("no accessor")?;
    ensure!(suite.secret_ids(&role).await? == [&*kept], "another one was destroyed, or none");
    adapter.stop().await
}

async fn a_missing_secret_id_counts_as_destroyed(suite: &Suite) -> Result<()> {
    let role = suite.approle("gone").await?;
    let adapter = Adapter::ready(options(suite, &suite.token(ControllerPolicy::Full).await?)?).await?;
    let accessors = adapter.wrap(&role).await??.accessors;
    for _ in 0..2 {
        let how = adapter.handle.revoke(&RoleName::parse(&role)?, &accessors, None).await;
        ensure!(how == Revocation::Destroyed, "{how:?}");
    }

    let never = Accessors { wrapping: "w".into(), secret_id: Some("00000000-0000-0000-0000-000000000000".into()) };
    let how = adapter.handle.revoke(&RoleName::parse(&role)?, &never, None).await;
    ensure!(how == Revocation::Destroyed, "{how:?}");
    adapter.stop().await
}

async fn the_go_versions_policy_leads_to_unwrapping(suite: &Suite) -> Result<()> {
    let role = suite.approle("unwrapped").await?;
    let adapter = Adapter::ready(options(suite, &suite.token(ControllerPolicy::Minimal).await?)?).await?;
    let secret = adapter.wrap(&role).await??;
    let copy = SecretString::from(secret.token.expose_secret());

    let how = adapter.handle.revoke(&RoleName::parse(&role)?, &secret.accessors, Some(secret.token)).await;
    ensure!(how == Revocation::Unwrapped, "{how:?}");

    let unwrap = suite.vault()?.call(Method::POST, "sys/wrapping/unwrap", Some(copy.expose_secret()), None).await;
    ensure!(unwrap.is_err(), "the secret_id can still be had");
    adapter.stop().await
}

async fn without_token_and_right_a_secret_id_expires(suite: &Suite) -> Result<()> {
    let role = suite.approle("left").await?;
    let adapter = Adapter::ready(options(suite, &suite.token(ControllerPolicy::Minimal).await?)?).await?;
    let secret = adapter.wrap(&role).await??;

    // After a failover the new leader knows only the accessors.
    let how = adapter.handle.revoke(&RoleName::parse(&role)?, &secret.accessors, None).await;
    ensure!(how == Revocation::LeftToExpire, "{how:?}");
    ensure!(suite.secret_ids(&role).await?.len() == 1);
    adapter.stop().await
}

async fn a_failed_destroy_falls_back_to_unwrapping(suite: &Suite) -> Result<()> {
    let role = suite.approle("fallback").await?;
    let proxy = FaultProxy::start(suite).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let adapter = Adapter::ready(plain(&proxy.url(), static_token(&token))).await?;
    let secret = adapter.wrap(&role).await??;
    proxy.inject("/destroy", Fault::Answer(500, Vec::new(), r#"{"errors":["storage is broken"]}"#), 100);

    let how = adapter.handle.revoke(&RoleName::parse(&role)?, &secret.accessors, Some(secret.token)).await;
    ensure!(how == Revocation::Unwrapped, "{how:?}");
    ensure!(!proxy.seen("/destroy").is_empty() && proxy.seen("/destroy").len() <= 3, "no bounded retries");
    adapter.stop().await
}
