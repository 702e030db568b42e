//! The recipes for several Vaults, mounts and Vault namespaces. Each Vault and Vault namespace has another password at the same path.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::pages::block;
use testbed::{Testbed, Vault, VaultOptions, poll_until};

use super::{PASSWORD, expect, pod, wait_for_policy, with_existing_vault};
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::pages::steps;
use crate::helpers::shell::Shell;

const PAGE: &str = super::PAGE;
const CHILDREN: &str = "docs/several-clusters.md";

/// Adds the role `internal-app` at `mount`, in the Vault that `variables` select.
async fn add_login(shell: &Shell, variables: &str, mount: &str) -> Result<()> {
    let commands = format!(
        r#"(export {variables} && vault auth enable -path={mount} kubernetes &&
        vault write auth/{mount}/config kubernetes_host="$API" kubernetes_ca_cert="$API_CA" \
          token_reviewer_jwt="$(kubectl create token vault)" &&
        vault write auth/{mount}/role/internal-app bound_service_account_names=internal-app \
          bound_service_account_namespaces=default,payments policies=internal-app)"#
    );
    shell.one(&commands).await.map(drop)
}

async fn add_secret(shell: &Shell, variables: &str, password: &str) -> Result<()> {
    let commands = format!(
        r#"(export {variables} && vault secrets enable -path=internal kv-v2 &&
        echo 'path "internal/data/*" {{ capabilities = ["read"] }}' | vault policy write internal-app -)"#
    );
    shell.one(&commands).await?;

    // A new store refuses writes until it has upgraded itself.
    let put = format!("{variables} vault kv put internal/database/config password={password}");
    poll_until(&put, LIMIT, || async { Ok(shell.one(&put).await.ok().map(drop)) }).await
}

/// Returns the page's pod.
async fn let_pods_choose(bed: &Testbed, shell: &Shell) -> Result<Value> {
    shell.all(&steps(PAGE, "per-pod")?).await?;
    wait_for_policy(bed, "example.com/vault-auth-mount").await?;
    Ok(serde_yaml::from_str(&block(PAGE, "per-pod-manifest")?)?)
}

pub(super) async fn vaults_and_mounts(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        let result = async {
            second_vault(bed, shell).await?;
            add_login(shell, "VAULT_NAMESPACE=", "teams/shop").await?;
            let annotated = let_pods_choose(bed, shell).await?;
            expect(bed, "default", &pod("internal-app", "internal-app", PASSWORD), "db-secret-password").await?;
            shell.one("vault delete auth/kubernetes/role/internal-app").await?;
            expect(bed, "default", &annotated, "db-secret-password").await.map(drop)
        };

        let result = result.await;
        let clean_up = "vault auth disable teams/shop && helm uninstall payments -n kubernetes-vault --ignore-not-found &&
            kubectl delete validatingadmissionpolicybinding,validatingadmissionpolicy -l app.kubernetes.io/instance=payments &&
            kubectl delete --ignore-not-found namespace payments";
        result.and(shell.one(clean_up).await.map(drop))
    })
    .await
}

async fn second_vault(bed: &Testbed, shell: &Shell) -> Result<()> {
    let second = Vault::start_another(&VaultOptions { tls: true, lasting: false }).await?;
    let ca = file(bed, "second.crt", &second.ca().unwrap_or_default())?;
    shell.one(&format!("SECOND_ADDR={} SECOND_CACERT={ca}", second.address())).await?;
    let variables = "VAULT_ADDR=$SECOND_ADDR VAULT_CACERT=$SECOND_CACERT";
    add_login(shell, variables, "kubernetes").await?;
    add_secret(shell, variables, "from-the-second").await?;
    shell.one("kubectl create namespace payments && kubectl -n payments create serviceaccount internal-app").await?;
    shell.all(&steps(PAGE, "first-vault")?).await?;
    shell.one(&format!("(set -e && export {variables}\n{})", block(PAGE, "second-vault")?)).await?;

    let plain = pod("internal-app", "internal-app", PASSWORD);
    let path = file(bed, "plain.json", &plain.to_string())?;
    poll_until("the second release's policy", LIMIT, || async {
        let stored = bed.kubectl(&["-n", "payments", "create", "--dry-run=server", "-o=json", "-f", &path]).await;
        Ok(stored.ok().filter(|stored| stored.contains(second.address())).map(drop))
    })
    .await?;
    expect(bed, "payments", &plain, "from-the-second").await?;
    let unwatched = "! kubectl -n kube-public run a --dry-run=server --image=busybox -l pod.boostport.com/vault-role=a";
    let refusal = shell.one(unwatched).await?;
    ensure!(refusal.contains("did not add its init container"), "{refusal}");
    Ok(())
}

/// Needs OpenBao.
pub(crate) async fn namespaces(bed: &Testbed) -> Result<()> {
    with_existing_vault(bed, async |shell| {
        shell.one("vault namespace create company && vault namespace create -namespace=company shop").await?;
        for (variables, mount, password) in [
            ("VAULT_NAMESPACE=company", "kubernetes", "from-the-parent"),
            ("VAULT_NAMESPACE=company/shop", "teams/shop", "from-the-child"),
        ] {
            add_login(shell, variables, mount).await?;
            add_secret(shell, variables, password).await?;
        }
        let mut annotated = let_pods_choose(bed, shell).await?;
        annotated["metadata"]["annotations"]["example.com/vault-namespace"] = json!("company/shop");
        expect(bed, "default", &annotated, "from-the-child").await?;

        shell.all(&steps(PAGE, "one-namespace")?).await?;
        wait_for_policy(bed, "company").await?;
        expect(bed, "default", &pod("internal-app", "internal-app", PASSWORD), "from-the-parent").await?;

        let child = pod("internal-app", "internal-app", block(CHILDREN, "child-reference")?.trim());
        let policy = file(bed, "child.hcl", &block(CHILDREN, "child-policy")?)?;
        shell.one(&format!("vault policy write -namespace=company internal-app {policy}")).await?;
        expect(bed, "default", &child, "from-the-child").await.map(drop)
    })
    .await
}
