//! Kubernetes auth, checked by a real API server, and a token file that is rewritten.

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use k8s_openapi::api::rbac::v1::ClusterRoleBinding;
use kube::Api;
use kube::api::PostParams;
use serde_json::json;
use testbed::fake_pods::create_namespace;
use testbed::{ControllerPolicy, controller_rules};
use vault::{Login, Options};

use crate::helpers::suite::{Suite, with_own_time};
use crate::helpers::vault_adapter::{Adapter, options};

testbed::cases! {
    Shared: a_service_accounts_token_is_revoked_at_the_end,
    Shared: a_service_account_outside_the_role_is_refused,
    Shared: a_token_file_is_read_before_its_old_token_fails,
    Shared: a_token_file_may_end_with_a_line_break,
}

/// Sets up Kubernetes auth in the real Vault. Returns the options for the service account `name`.
async fn kubernetes_auth(suite: &Suite, namespace: &str, name: &str) -> Result<Options> {
    let (vault, plane) = (suite.vault()?, suite.bed.control_plane());
    let mount = suite.name("kubernetes");

    let client = suite.bed.client();
    create_namespace(&client, namespace).await?;
    let reviewer = service_account(suite, namespace, "reviewer").await?;

    let binding: ClusterRoleBinding = serde_json::from_value(json!({
        "metadata": {"name": format!("{namespace}-reviewer")},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "system:auth-delegator"},
        "subjects": [{"kind": "ServiceAccount", "name": "reviewer", "namespace": namespace}],
    }))?;
    Api::all(client).create(&PostParams::default(), &binding).await?;
    vault.enable_auth(&mount, "kubernetes").await?;

    let config = json!({
        "kubernetes_host": plane.url(), "kubernetes_ca_cert": plane.ca(), "token_reviewer_jwt": reviewer,
    });
    vault.write(&format!("auth/{mount}/config"), &config).await?;

    let policy = suite.name("kubernetes-policy");
    vault.write_policy(&policy, &controller_rules(ControllerPolicy::Full, "approle", "none")).await?;

    let role = json!({
        "bound_service_account_names": ["kubernetes-vault"], "bound_service_account_namespaces": [namespace],
        "token_policies": [policy], "token_ttl": "1h",
    });
    vault.write(&format!("auth/{mount}/role/controller"), &role).await?;

    let token_path = suite.file("projected", service_account(suite, namespace, name).await?)?;
    let mut options = options(suite, "unused")?;
    options.login = Login::Kubernetes { mount, role: "controller".to_owned(), token_path };
    Ok(options)
}

async fn service_account(suite: &Suite, namespace: &str, name: &str) -> Result<String> {
    let accounts: Api<ServiceAccount> = Api::namespaced(suite.bed.client(), namespace);
    let account: ServiceAccount = serde_json::from_value(json!({"metadata": {"name": name}}))?;
    accounts.create(&PostParams::default(), &account).await?;
    let request = TokenRequest { spec: TokenRequestSpec::default(), ..TokenRequest::default() };
    let made = accounts.create_token_request(name, &PostParams::default(), &request).await?;
    Ok(made.status.context("no token")?.token)
}

async fn a_service_accounts_token_is_revoked_at_the_end(suite: &Suite) -> Result<()> {
    let namespace = suite.name("login");
    let adapter = Adapter::ready(kubernetes_auth(suite, &namespace, "kubernetes-vault").await?).await?;
    adapter.wrap(&suite.approle("login").await?).await??;

    let tokens = tokens_of(suite, &namespace).await?;
    ensure!(tokens == 1, "{tokens} tokens of this service account");

    adapter.stop().await?;
    ensure!(tokens_of(suite, &namespace).await? == 0, "its token was not revoked");
    Ok(())
}

/// How many tokens Vault has issued to service accounts of `namespace`.
async fn tokens_of(suite: &Suite, namespace: &str) -> Result<usize> {
    let vault = suite.vault()?;
    let mut tokens = 0;
    for accessor in vault.list("auth/token/accessors").await? {
        // Another case's token may expire meanwhile.
        let Ok(info) = vault.write("auth/token/lookup-accessor", &json!({"accessor": accessor})).await else {
            continue;
        };
        tokens += usize::from(info["data"]["meta"]["service_account_namespace"] == namespace);
    }

    Ok(tokens)
}

async fn a_service_account_outside_the_role_is_refused(suite: &Suite) -> Result<()> {
    let namespace = suite.name("stranger");
    let text = Adapter::fatal(kubernetes_auth(suite, &namespace, "stranger").await?).await?;
    ensure!(text.contains("role \"controller\"") && text.contains("bound service account names"), "{text}");
    Ok(())
}

/// The file is read every 30 s.
async fn a_token_file_is_read_before_its_old_token_fails(suite: &Suite) -> Result<()> {
    let (first, second) = (suite.token(ControllerPolicy::Full).await?, suite.token(ControllerPolicy::Full).await?);
    let path = suite.file("token", &first)?;
    let options = Options { login: Login::File(path.clone()), ..options(suite, "unused")? };
    let role = suite.approle("looked-at").await?;
    with_own_time(async || rotated(options, &path, &second, &role).await)
}

async fn rotated(options: Options, path: &Path, second: &str, role: &str) -> Result<()> {
    let adapter = Adapter::ready(options).await?;
    let grants = |wanted| {
        let meter = adapter.meter.clone();
        let look = move || {
            let granted = meter.grants.load(Ordering::Relaxed) == wanted;
            async move { Ok(granted.then_some(())) }
        };
        testbed::poll_until("another token", Duration::from_secs(20), look)
    };
    grants(1).await?;

    let half_a_minute_passes = || async {
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(31)).await;
        tokio::time::resume();
    };

    // Tokens that Vault rejects and invalid contents: the previous token stays in use.
    for nonsense in ["hvs.half-of-a-tok", "", "two\nlines"] {
        std::fs::write(path, nonsense)?;
        half_a_minute_passes().await;
        adapter.wrap(role).await??;
    }

    std::fs::write(path, second)?;
    half_a_minute_passes().await;
    grants(2).await?;
    adapter.stop().await
}

async fn a_token_file_may_end_with_a_line_break(suite: &Suite) -> Result<()> {
    let path = suite.file("token", format!("  {}\n", suite.token(ControllerPolicy::Full).await?))?;
    Adapter::ready(Options { login: Login::File(path), ..options(suite, "unused")? }).await?.stop().await
}
