//! The policies for the label `vault-role`, beside those for `vault-approle`.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{PREFIX, Release, container, init_variable, named, names, pod, with_env, with_release};

const VALUES: &str = "--set=serviceAccountLogin.enabled=true,serviceAccountLogin.method=kubernetes,\
                      vault.addr=https://vault:8200,calls.enabled=true";
const RESTART: (&str, &str) = ("on-change", "restart");

fn with_role(options: &[(&str, &str)], spec: Value) -> Value {
    let mut pod = pod(options, spec);
    pod["metadata"]["labels"] = json!({format!("{PREFIX}role"): "web"});
    pod
}

fn with_secret(options: &[(&str, &str)]) -> Value {
    with_role(options, with_env(&[("A", "vault:secret/a#b")]))
}

pub(super) async fn completed(bed: &Testbed) -> Result<()> {
    with_release(bed, "role", &[VALUES], async |release| {
        release.wait_for_refusal(&with_secret(&[RESTART]), "serviceAccountLogin.rolesHaveAudience").await?;
        without_reports(release).await?;
        refusals(release).await?;
        with_reports(
            &Release::install(bed, "role", &[VALUES, "--set=serviceAccountLogin.rolesHaveAudience=true"]).await?,
        )
        .await?;

        release.uninstall().await?;
        release.wait_for_refusal(&with_secret(&[]), "Install it with serviceAccountLogin.enabled=true").await
    })
    .await
}

async fn without_reports(release: &Release<'_>) -> Result<()> {
    let stored = release.accepted(&with_secret(&[("keep", "true"), ("role", "long.name")])).await?;
    let spec = &stored["spec"];
    ensure!(names(&spec["volumes"]) == ["vault-credentials", "vault-login", "vault-env"], "{stored}");

    let token = json!({"serviceAccountToken": {"expirationSeconds": 31_536_000, "path": "token"}});
    ensure!(named(&spec["volumes"], "vault-login")["projected"]["sources"][0] == token, "{stored}");
    ensure!(spec["containers"][0]["volumeMounts"].is_null(), "the application sees a token: {stored}");

    let variables = [
        "VAULT_AUTH_ROLE",
        "SECRET_ENV",
        "SETTINGS_FROM_LABEL",
        "DUPLICATE_VARIABLES",
        "DUPLICATE_VARIABLES",
        "VAULT_ADDR",
        "VAULT_AUTH_METHOD",
        "VAULT_AUTH_MOUNT",
    ];
    ensure!(names(&spec["initContainers"][1]["env"]) == variables, "{stored}");
    ensure!(init_variable(&stored, "VAULT_AUTH_ROLE")["value"] == "long.name", "{stored}");

    // As `kubectl debug --copy-to` sends it.
    let copy = json!({"apiVersion": "v1", "kind": "Pod", "spec": spec, "metadata":
        {"name": "copy", "labels": stored["metadata"]["labels"], "annotations": stored["metadata"]["annotations"]}});
    ensure!(release.accepted(&copy).await?["spec"] == *spec, "a copy is changed");
    Ok(())
}

async fn refusals(release: &Release<'_>) -> Result<()> {
    let mut both = pod(&[], json!({}));
    both["metadata"]["labels"][format!("{PREFIX}role")] = json!("web");

    let mut app = container("app", &[]);
    app["volumeMounts"] = json!([{"name": "vault-login", "mountPath": "/a"}]);

    let mut injected = with_role(&[("secret-files", "a=secret/a#b")], json!({}));
    injected["metadata"]["annotations"]["vault.hashicorp.com/agent-inject"] = json!("true");

    for (pod, words) in [
        (both, "has the labels vault-approle and vault-role"),
        (with_role(&[("role", "a/b")], json!({})), "must name a role in Vault"),
        (with_role(&[("approle", "a")], json!({})), "vault-approle is unknown"),
        (with_role(&[("credentials", "secret-id")], json!({})), "Only an AppRole has a secret_id"),
        (with_role(&[], json!({"containers": [app]})), "mounts vault-login"),
        (injected, "remove the annotation vault.hashicorp.com/agent-inject"),
    ] {
        release.refuses(&pod, &[words]).await?;
    }

    Ok(())
}

async fn with_reports(release: &Release<'_>) -> Result<()> {
    let pod = with_secret(&[RESTART]);
    let stored = poll_until("the new policy", super::LIMIT, || async { Ok(release.accepted(&pod).await.ok()) }).await?;
    let identity = &named(&stored["spec"]["volumes"], "vault-identity")["projected"]["sources"];
    ensure!(identity[0]["serviceAccountToken"]["audience"] == "kubernetes-vault://role/kubernetes-vault", "{stored}");
    ensure!(names(&stored["spec"]["initContainers"]) == ["vault-init", "vault-keep"], "{stored}");
    ensure!(init_variable(&stored, "ON_CHANGE")["value"] == "restart", "{stored}");
    Ok(())
}
