//! The controller's own login to Vault: tokens that expire, tokens that are replaced, and Kubernetes auth.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::authentication::v1::TokenRequest;
use k8s_openapi::api::core::v1::{ConfigMap, ServiceAccount};
use kube::Api;
use kube::api::PostParams;
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::sample;
use support::installation::setup::{Plan, Setup, controller_policy, controller_token};

use crate::helpers::ensured;
use crate::helpers::plans::with_token_file;

/// The period of the controller's token in the first case.
const PERIOD: &str = "20s";
/// They take two periods: without them, the token would have expired.
const RENEWALS: f64 = 4.0;
const RENEW_EVERY: Duration = Duration::from_secs(5);
/// Longer than a token of the login below can live.
const MAX_TTL: &str = "20s";
/// A refused request makes the controller read its token file, before the regular look every 30 s.
const FILE_NOTICED: Duration = Duration::from_secs(20);
const NAME: &str = "kubernetes-vault";

testbed::cases! {
    #[slow] Any: a_token_with_a_short_period_is_renewed,
    #[slow] Testbed: a_changed_token_file_is_read_again,
    #[slow] Testbed: a_service_account_logs_in_and_again,
}

async fn a_token_with_a_short_period_is_renewed(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { period: PERIOD, ..Plan::new("renewal") }).await?;
    // All cases start together, so this controller may start after its token would have expired.
    tokio::select! {
        kept = keep_alive(&cluster, &setup.token) => kept.map(|never| match never {})?,
        served = async { setup.pod("before").create().await?.served().await } => served.map(drop)?,
    }

    let renewals = async || -> Result<Option<f64>> {
        Ok(sample(&setup.controller.metrics(&cluster).await?, "kubernetesvault_vault_token_renewal_requests_total"))
    };

    let enough = renewals().await?.unwrap_or_default() + RENEWALS;
    let counted = eventually("fourth renewal from now on", LIMIT, || async {
        Ok(renewals().await?.filter(|count| *count >= enough))
    });
    setup.with_logs(counted.await).await?;
    setup.pod("after").create().await?.served().await?;

    let metrics = setup.controller.metrics(&cluster).await?;
    let failures = sample(&metrics, "kubernetesvault_vault_token_renewal_request_failures_total");
    setup.with_logs(ensured(failures == Some(0.0), format!("{failures:?} renewals failed"))).await
}

/// Renews a token until dropped.
async fn keep_alive(cluster: &Cluster, token: &str) -> Result<!> {
    let mut due = tokio::time::interval(RENEW_EVERY);
    loop {
        due.tick().await;
        cluster.vault.write("auth/token/renew", &json!({"token": token})).await?;
    }
}

async fn a_changed_token_file_is_read_again(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, with_token_file("file")).await?;
    setup.pod("before").create().await?.served().await?;

    let next = controller_token(&cluster, setup.name).await?;
    let pod = setup.controller.pod(&cluster).await?;
    let write = async |token: &str| {
        let script = format!("echo {token} > /token/next && mv /token/next /token/vault-token");
        cluster.shell(&setup.controller.namespace, &pod, NAME, &script).await
    };

    write("hvs.half-of-a-tok").await?;
    setup.pod("incomplete-file").create().await?.served().await?;
    write(&next).await?;
    cluster.vault.write("auth/token/revoke", &json!({"token": setup.token})).await?;

    let revoked = Instant::now();
    setup.pod("after").create().await?.served().await?;
    ensure!(revoked.elapsed() < FILE_NOTICED, "the new file was used after {:?}", revoked.elapsed());
    Ok(())
}

async fn a_service_account_logs_in_and_again(cluster: Arc<Cluster>) -> Result<()> {
    let (name, mount) = ("account", "clusters/e2e");
    set_up_login(&cluster, name, mount).await?;

    let mut plan = Plan::new(name);
    plan.vault = json!({"kubernetesAuth": {"mount": mount, "role": NAME}});

    let setup = Setup::up(&cluster, plan).await?;
    setup.pod("before").create().await?.served().await?;

    let first = controllers_tokens(&cluster, mount).await?;
    ensure!(!first.is_empty(), "the controller's token did not come from a login");

    // At the maximum TTL the controller logs in again, and the old token is revoked.
    let replaced = eventually("second login", LIMIT, || async {
        let now = controllers_tokens(&cluster, mount).await?;
        Ok((!now.is_empty() && now.iter().all(|accessor| !first.contains(accessor))).then_some(()))
    });
    setup.with_logs(replaced.await).await?;
    setup.pod("after").create().await?.served().await?;
    Ok(())
}

/// Configures Kubernetes auth: Vault asks the API server about service account tokens.
async fn set_up_login(cluster: &Cluster, name: &str, mount: &str) -> Result<()> {
    let reviewer = format!("{name}-reviewer");
    cluster.namespace(&reviewer).await?;

    let binding = json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": {"name": reviewer},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "system:auth-delegator"},
        "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": reviewer}],
    });
    cluster.apply(&binding).await?;

    let accounts: Api<ServiceAccount> = Api::namespaced(cluster.client.clone(), &reviewer);
    let request: TokenRequest = serde_json::from_value(json!({"spec": {"audiences": [], "expirationSeconds": 3600}}))?;
    let token = accounts.create_token_request("default", &PostParams::default(), &request).await?;
    let token = token.status.context("a token request without an answer")?.token;

    let maps: Api<ConfigMap> = Api::namespaced(cluster.client.clone(), &reviewer);
    let ca = eventually("CA of the cluster", LIMIT, || async {
        let map = maps.get_opt("kube-root-ca.crt").await?;
        Ok(map.and_then(|map| map.data?.remove("ca.crt")))
    })
    .await?;

    let vault = &cluster.vault;
    vault.enable_auth(mount, "kubernetes").await?;

    let config = json!({
        "kubernetes_host": cluster.bed()?.control_plane().url(), "kubernetes_ca_cert": ca,
        "token_reviewer_jwt": token, "disable_local_ca_jwt": true,
    });
    vault.write(&format!("auth/{mount}/config"), &config).await?;

    let role = json!({
        "bound_service_account_names": [NAME], "bound_service_account_namespaces": [format!("{name}-system")],
        "token_policies": [controller_policy(name)], "token_ttl": "10s", "token_max_ttl": MAX_TTL,
        "audience": "https://kubernetes.default.svc",
    });
    vault.write(&format!("auth/{mount}/role/{NAME}"), &role).await.map(drop)
}

/// The accessors of the tokens that this login has issued.
async fn controllers_tokens(cluster: &Cluster, mount: &str) -> Result<Vec<String>> {
    cluster.vault.tokens(|data| data["path"] == format!("auth/{mount}/login")).await
}
