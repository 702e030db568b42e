//! What a wrapped secret_id contains, and how the adapter reports a refused role.

use anyhow::{Context as _, Result, ensure};
use delivery::ports::{Revocation, SecretIssuer as _};
use domain::ids::RoleName;
use domain::vault_error::VaultError;
use reqwest::Method;
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};
use testbed::{ControllerPolicy, controller_rules};

use crate::helpers::fault_proxy::FaultProxy;
use crate::helpers::suite::Suite;
use crate::helpers::vault_adapter::{Adapter, options, plain, static_token, vault_error};

testbed::cases! {
    Shared: a_secret_id_is_wrapped_once_and_names_its_pod,
    Shared: an_unknown_role_costs_one_request,
    Shared: every_valid_role_name_works,
    Shared: invalid_role_names_are_refused_locally,
    Shared: metadata_is_left_out_if_the_policy_refuses_it,
    Shared: a_role_outside_the_policy_is_forbidden,
    Shared: a_wrapping_ttl_above_the_policys_limit_is_named,
    Shared: a_missing_mount_is_named,
    Shared: a_nested_mount_path_works,
}

async fn a_secret_id_is_wrapped_once_and_names_its_pod(suite: &Suite) -> Result<()> {
    let (vault, role) = (suite.vault()?, suite.approle("wrapped").await?);
    let mut options = options(suite, &suite.token(ControllerPolicy::Full).await?)?;
    "90s".clone_into(&mut options.wrapping_ttl);
    let adapter = Adapter::ready(options).await?;
    let secret = adapter.wrap(&role).await??;
    ensure!(secret.ttl_seconds == 90, "wrapped for {} s", secret.ttl_seconds);

    let token = secret.token.expose_secret();
    let wrapping = vault.call(Method::POST, "sys/wrapping/lookup", None, Some(&json!({"token": token}))).await?;
    ensure!(wrapping["data"]["creation_path"] == format!("auth/approle/role/{role}/secret-id"), "{wrapping}");
    ensure!(wrapping["data"]["creation_ttl"] == 90, "{wrapping}");

    let accessor = secret.accessors.secret_id.as_deref().context("no accessor of the secret_id")?;
    ensure!(suite.secret_ids(&role).await? == [accessor]);
    let path = format!("auth/approle/role/{role}/secret-id-accessor/lookup");
    let entry = vault.write(&path, &json!({"secret_id_accessor": accessor})).await?;
    let expected = json!({"podNamespace": "team", "serviceAccount": "app"});
    ensure!(entry["data"]["metadata"] == expected, "{}", entry["data"]["metadata"]);

    let unwrapped = vault.call(Method::POST, "sys/wrapping/unwrap", Some(token), None).await?;
    ensure!(unwrapped["data"]["secret_id_accessor"] == accessor);
    ensure!(unwrapped["data"]["secret_id"].as_str().is_some_and(|id| !id.is_empty()));
    let again = vault.call(Method::POST, "sys/wrapping/unwrap", Some(token), None).await;
    ensure!(again.is_err(), "it could be unwrapped twice");
    adapter.stop().await
}

async fn an_unknown_role_costs_one_request(suite: &Suite) -> Result<()> {
    let proxy = FaultProxy::start(suite).await?;
    let token = suite.token(ControllerPolicy::Full).await?;
    let adapter = Adapter::ready(plain(&proxy.url(), static_token(&token))).await?;
    let missing = suite.name("missing");
    let found = vault_error(adapter.wrap(&missing).await?)?;
    ensure!(found == VaultError::UnknownRole, "{found:?}");

    let asked: Vec<String> = proxy.seen("/auth/approle").into_iter().map(|seen| seen.path).collect();
    ensure!(asked == [format!("/v1/auth/approle/role/{missing}/secret-id")], "{asked:?}");

    // A refused role does not make Vault unavailable for others.
    adapter.wrap(&suite.approle("known").await?).await??;
    adapter.stop().await
}

async fn every_valid_role_name_works(suite: &Suite) -> Result<()> {
    let adapter = Adapter::ready(options(suite, &suite.token(ControllerPolicy::Full).await?)?).await?;
    let (number, vault) = (suite.number(), suite.vault()?);
    for role in [
        format!("Team.One_{number}"),
        format!("UPPER-{number}"),
        format!("dotted.name.{number}"),
        format!("_{number}_"),
    ] {
        vault.create_approle("approle", &role, &["default"]).await?;
        adapter.wrap(&role).await?.with_context(|| role.clone())?;
    }

    // Vault rejects these names, although its documentation allows spaces.
    for name in [format!("with space {number}"), format!("-{number}"), format!("{number}.")] {
        ensure!(RoleName::parse(&name).is_err(), "{name:?}");
        ensure!(vault.create_approle("approle", &name, &["default"]).await.is_err(), "Vault takes {name:?}");
    }

    adapter.stop().await
}

async fn invalid_role_names_are_refused_locally(_: &Suite) -> Result<()> {
    let long = "a".repeat(10_000);
    for name in ["../root", "a/b", "a%2fb", "a\nb", long.as_str(), "rôle", "", ".", ".."] {
        ensure!(RoleName::parse(name).is_err(), "{name:?} was taken");
    }
    Ok(())
}

async fn metadata_is_left_out_if_the_policy_refuses_it(suite: &Suite) -> Result<()> {
    let role = suite.approle("bare").await?;
    let rules = r#"path "auth/approle/role/+/secret-id" { capabilities = ["update"] allowed_parameters = { "cidr_list" = [] } }"#;
    let token = suite.token_with_rules(rules).await?;
    let proxy = FaultProxy::start(suite).await?;
    let adapter = Adapter::ready(plain(&proxy.url(), static_token(&token))).await?;
    for _ in 0..2 {
        adapter.wrap(&role).await??;
    }

    let bodies: Vec<Value> =
        proxy.seen("/secret-id").iter().map(|seen| serde_json::from_str(&seen.body)).collect::<Result<_, _>>()?;
    ensure!(bodies.len() == 3, "asked {} times", bodies.len());
    ensure!(bodies[0]["metadata"].is_string() && bodies[1] == json!({}) && bodies[2] == json!({}), "{bodies:?}");
    ensure!(suite.secret_ids(&role).await?.len() == 2);
    adapter.stop().await
}

async fn a_role_outside_the_policy_is_forbidden(suite: &Suite) -> Result<()> {
    let token = suite.token_with_rules("").await?;
    let adapter = Adapter::ready(options(suite, &token)?).await?;
    let found = vault_error(adapter.wrap(&suite.approle("uncovered").await?).await?)?;
    ensure!(matches!(found, VaultError::Forbidden(_)), "{found:?}");
    ensure!(found.to_string().contains("\"update\" on this role's secret-id path"), "{found}");
    adapter.stop().await
}

async fn a_wrapping_ttl_above_the_policys_limit_is_named(suite: &Suite) -> Result<()> {
    let role = suite.approle("short").await?;
    let rules = r#"path "auth/approle/role/+/secret-id" { capabilities = ["update"] max_wrapping_ttl = "30s" }"#;
    let token = suite.token_with_rules(rules).await?;
    let adapter = Adapter::ready(options(suite, &token)?).await?;
    let found = vault_error(adapter.wrap(&role).await?)?.to_string();
    ensure!(found.contains("vault.wrappingTTL is 60s") && found.contains("max_wrapping_ttl"), "{found}");
    adapter.stop().await
}

async fn a_missing_mount_is_named(suite: &Suite) -> Result<()> {
    let token = suite.token_with_rules(&controller_rules(ControllerPolicy::Full, "nowhere", "none")).await?;
    let mut options = options(suite, &token)?;
    "nowhere".clone_into(&mut options.approle_mount);

    let adapter = Adapter::ready(options).await?;
    let found = vault_error(adapter.wrap("any").await?)?.to_string();
    ensure!(found.contains("vault.approleMount"), "{found}");
    adapter.stop().await
}

async fn a_nested_mount_path_works(suite: &Suite) -> Result<()> {
    let (vault, name) = (suite.vault()?, suite.name("parts"));
    let mount = format!("teams/{name}/approle");
    vault.enable_auth(&mount, "approle").await?;
    vault.create_approle(&mount, "app", &["default"]).await?;

    let token = suite.token_with_rules(&controller_rules(ControllerPolicy::Full, &mount, "none")).await?;
    let mut options = options(suite, &token)?;
    options.approle_mount = format!("{mount}/");

    let adapter = Adapter::ready(options).await?;
    let secret = adapter.wrap("app").await??;

    let listed = format!("auth/{mount}/role/app/secret-id");
    ensure!(vault.list(&listed).await?.len() == 1);

    let how = adapter.handle.revoke(&RoleName::parse("app")?, &secret.accessors, None).await;
    ensure!(how == Revocation::Destroyed && vault.list(&listed).await?.is_empty(), "{how:?}");
    adapter.stop().await
}
