//! The page for moving from other tools, without these tools. `make migrations` runs two of them beside us.

use anyhow::{Result, ensure};
use serde_json::Value;
use support::pages::block;
use testbed::Testbed;

use super::{MIGRATION, PAGE, UPGRADE, expect, pod, wait_for_policy, with_existing_vault};
use crate::helpers::clusters::file;
use crate::helpers::helm::remove_release;
use crate::helpers::pages::{shows, steps};
use crate::helpers::shell::Shell;

const DELETE: &str =
    "kubectl delete --ignore-not-found --cascade=foreground deployment/web secret/web-vault serviceaccount/web";

/// What a chart renders for the injector.
const RELEASE: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {vault.hashicorp.com/agent-inject: "true"}}
    spec:
      serviceAccountName: internal-app
      containers:
        - name: web
          image: registry.example/web
"#;

pub(super) async fn follow(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        let result = async {
            let shown: Value = serde_yaml::from_str(&block(PAGE, "pod")?)?;
            expect(bed, "default", &shown, &block(PAGE, "pod-output")?).await?;
            from_webhooks(bed, shell).await?;
            from_operators(bed, shell).await
        };
        let result = result.await;

        shell.one(DELETE).await?;
        shell.one("kubectl delete --ignore-not-found configmap kubernetes-vault-role-ids kubernetes-vault-ca").await?;
        shell.one("vault policy delete default-web && vault policy delete default.web").await?;
        result
    })
    .await
}

async fn from_webhooks(bed: &Testbed, shell: &Shell) -> Result<()> {
    save(bed, shell, "web.yaml", &block(MIGRATION, "bank-deployment")?).await?;
    shows(MIGRATION, "bank-move-output", &shell.all(&steps(MIGRATION, "bank-move")?).await?)?;
    has_password(shell, "printenv PASSWORD").await?;

    save(bed, shell, "release.yaml", RELEASE).await?;
    save(bed, shell, "kustomization.yaml", &block(MIGRATION, "patch")?).await?;
    shell.one("kubectl apply -k .").await?;
    has_password(shell, "cat /run/secrets/password").await
}

async fn from_operators(bed: &Testbed, shell: &Shell) -> Result<()> {
    remove_release(bed).await?;
    shell.one("rm values.yaml").await?;
    shell.all(&steps("README.md", "install")?).await?;
    let login = r#"serviceAccountLogin={"enabled": true, "method": "kubernetes", "audience": "vault", "rolesHaveAudience": true}"#;
    shell.one(&format!("{UPGRADE} --wait --set restarts.enabled=true --set-json '{login}'")).await?;
    wait_for_policy(bed, r#""audience": "vault""#).await?;

    save(bed, shell, "web.yaml", &block(MIGRATION, "deployment")?).await?;
    shows(MIGRATION, "references-output", &shell.all(&steps(MIGRATION, "references")?).await?)?;
    shows(MIGRATION, "policy-output", &shell.one(&block(MIGRATION, "policy")?).await?)?;
    shell.all(&steps(MIGRATION, "role")?).await?;
    let mut rollout = steps(MIGRATION, "move")?;
    rollout.retain(|command| !command.contains("vaultstaticsecret"));
    shell.all(&rollout).await?;
    shell.one("vault kv put internal/other password=of-another-application").await?;
    expect(bed, "default", &pod("default-web", "web", "vault:internal/other#password"), "permission denied").await?;
    has_password(shell, "printenv password").await?;

    shell.all(&steps(MIGRATION, "approle")?).await?;
    has_password(shell, "cat /etc/web/password").await
}

/// Writes a manifest into the shell's directory, with an image that the testbed has.
async fn save(bed: &Testbed, shell: &Shell, name: &str, manifest: &str) -> Result<()> {
    let image = "busybox\n          command: [sh, -c, 'trap exit TERM; sleep 600 & wait']";
    let path = file(bed, name, &manifest.replace("registry.example/web", image))?;
    shell.one(&format!("cp {path} .")).await.map(drop)
}

/// Runs `command` in the Deployment `web`, and then deletes that.
async fn has_password(shell: &Shell, command: &str) -> Result<()> {
    shell.one("kubectl rollout status deployment/web").await?;
    let printed = shell.one(&format!("kubectl exec deployment/web -c web -- {command}")).await?;
    ensure!(printed.trim() == "db-secret-password", "{command}: {printed}");
    shell.one(DELETE).await.map(drop)
}
