//! The scripts for pipelines stop only on evidence, and work with a narrow policy.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::{is_refused, run, start_cluster, token_with, write_kubeconfig};
use crate::helpers::shell::Shell;

/// What a pipeline needs for the applications of `shop`. It may not even ask for its own capabilities.
const NARROW: &str = r#"path "sys/auth" { capabilities = ["read"] }
    path "sys/mounts" { capabilities = ["read"] }
    path "sys/capabilities-self" { capabilities = ["deny"] }
    path "sys/policies/acl/shop.*" { capabilities = ["read", "update", "delete"] }
    path "auth/kubernetes-vault/role/shop.*" { capabilities = ["create", "read", "delete"] }
    path "auth/token/accessors" { capabilities = ["list", "sudo"] }
    path "auth/token/lookup-accessor" { capabilities = ["update"] }"#;

/// This user administers only the namespace `shop`.
async fn add_owner(shell: &Shell, bed: &Testbed) -> Result<()> {
    write_kubeconfig(shell, bed, "owner").await?;

    bed.kubectl(&["create", "namespace", "shop"]).await?;
    bed.kubectl(&["-n", "shop", "create", "rolebinding", "owner", "--clusterrole=admin", "--user=owner"])
        .await
        .map(drop)
}

pub(super) async fn keep_working(other: &Testbed) -> Result<()> {
    let bed = start_cluster(false).await?;
    let shell = Shell::new(&bed, true)?;
    add_owner(&shell, &bed).await?;
    shell.one(&format!("OTHER='{}'", other.kubeconfig().display())).await?;

    with_a_narrow_token(&bed, &shell).await?;
    in_a_rebuilt_cluster(&bed, &shell).await?;
    with_two_releases(&bed, &shell).await?;
    with_a_static_token(&bed, &shell).await?;

    bed.stop().await;
    Ok(())
}

async fn with_a_narrow_token(bed: &Testbed, shell: &Shell) -> Result<()> {
    run(shell, "run install").await?;
    let pipeline = format!("VAULT_TOKEN={} KUBECONFIG=owner.json", token_with(bed, "narrow", NARROW).await?);

    let printed = run(shell, &format!("{pipeline} run add-application shop web")).await?;
    ensure!(printed.contains("WARNING: nothing shows that auth/kubernetes-vault"), "{printed}");

    // An older script has changed the keys, and left the record as it was.
    shell.one("vault auth tune -options=cluster_keys=outdated kubernetes-vault/").await?;
    shell
        .one(
            "kubectl create clusterrolebinding keys --clusterrole=system:service-account-issuer-discovery --user=owner",
        )
        .await?;
    run(shell, &format!("(export {pipeline}; run add-application shop db && run remove-application shop db)")).await?;
    Ok(())
}

async fn in_a_rebuilt_cluster(bed: &Testbed, shell: &Shell) -> Result<()> {
    // Vault now trusts the cluster as it was before.
    run(shell, "KUBECONFIG=$OTHER run install --replace-keys").await?;

    // Git has restored the role_ids.
    let printed = run(shell, "run restore-role-ids").await?;
    ensure!(printed.contains("Restored shop.web") && printed.contains("WARNING"), "{printed}");
    is_refused(shell, &[bed], "run uninstall", "trusts the keys of another cluster").await?;

    shell.one("kubectl -n shop delete configmap kubernetes-vault-role-ids").await?;
    is_refused(shell, &[bed], "run restore-role-ids", "INSTALLATION=NAME").await?;
    run(shell, "run restore-role-ids --force && kubectl -n shop delete configmap kubernetes-vault-role-ids").await?;

    // The chart is installed first, and names this Vault.
    run(shell, &format!("{} && run restore-role-ids", configure_controller("$VAULT_ADDR"))).await?;

    let printed = run(shell, "run install --replace-keys && run restore-role-ids").await?;
    ensure!(printed.contains("Restored shop.web"), "{printed}");
    is_refused(shell, &[bed], "run uninstall", "the controller in default").await?;

    // The cluster has moved to another Vault, and this one still trusts it.
    let moved = "vault write auth/kubernetes-vault/role/shop.web/role-id role_id=of-the-old-vault";
    shell.one(&format!("{} && {moved}", configure_controller("https://new.example"))).await?;
    is_refused(shell, &[bed], "run restore-role-ids", "its controller uses https://new.example").await?;

    run(shell, "POD_VAULT_ADDR=https://new.example run restore-role-ids && kubectl delete configmap kubernetes-vault")
        .await
        .map(drop)
}

fn configure_controller(address: &str) -> String {
    let file = format!("kubernetes-vault.yml=\"vault: {{addr: {address}, approleMount: kubernetes-vault}}\"");

    format!(
        "kubectl create configmap kubernetes-vault --from-literal={file} --dry-run=client -o yaml | kubectl apply -f -"
    )
}

async fn with_two_releases(bed: &Testbed, shell: &Shell) -> Result<()> {
    run(shell, "INSTALLATION=second SERVICE=second run install").await?;

    let printed = run(shell, "run add-application shop api").await?;
    ensure!(
        printed.contains("Installation: kubernetes-vault") && printed.contains("several installations"),
        "{printed}"
    );
    is_refused(shell, &[bed], "run uninstall", "several installations").await?;

    // Both write into one ConfigMap.
    shell.one("echo '# of others' | vault policy write second-applications -").await?;
    run(shell, "(export INSTALLATION=second; run add-application shop two && run uninstall)").await?;
    shell.one("vault policy read second-applications && ! vault policy read second-controller").await?;
    let left = shell.one("kubectl -n shop get configmap kubernetes-vault-role-ids -o jsonpath='{.data}'").await?;
    ensure!(left.contains("shop.api") && !left.contains("shop.two"), "{left}");
    Ok(())
}

async fn with_a_static_token(bed: &Testbed, shell: &Shell) -> Result<()> {
    run(shell, "run uninstall && run setup --no-sample && kubectl apply -k deploy/quick-start").await?;
    run(shell, "INSTALLATION=approle run add-application shop static").await?;

    // Only the address in the controller's Secret now shows that this is the right Vault.
    shell.one("vault write auth/approle/role/shop.static/role-id role_id=changed").await?;
    let printed = run(shell, "INSTALLATION=approle run restore-role-ids").await?;
    ensure!(printed.contains("Restored shop.static") && !printed.contains("WARNING"), "{printed}");

    is_refused(shell, &[bed], "INSTALLATION=approle run uninstall", "still installed").await?;
    run(shell, "INSTALLATION=approle run lock-out shop static && ! vault read auth/approle/role/shop.static")
        .await
        .map(drop)
}

/// Neither installation has a record, and the second cluster's user cannot read its keys.
pub(super) async fn stay_apart(_: &Testbed) -> Result<()> {
    let (production, staging) = tokio::try_join!(start_cluster(false), start_cluster(false))?;
    let beds = [&production, &staging];
    let shell = Shell::new(&production, true)?;
    run(&shell, "kubectl create namespace shop && run install && run add-application shop web").await?;

    add_owner(&shell, &staging).await?;
    shell.one(&format!("PRODUCTION=$KUBECONFIG KUBECONFIG='{}'", staging.kubeconfig().display())).await?;
    is_refused(&shell, &beds, "run install", "For a second cluster, set INSTALLATION").await?;
    let printed = run(&shell, "INSTALLATION=staging run install").await?;
    ensure!(printed.contains("shares the KV store secret/ with kubernetes-vault"), "{printed}");

    run(&shell, "KV_MOUNT=staging-secret run install && run add-application shop web").await?;
    let wrong_context = "KUBECONFIG=$PRODUCTION INSTALLATION=staging run install --replace-keys";
    is_refused(&shell, &beds, wrong_context, "this cluster has the installation kubernetes-vault").await?;

    for mount in ["kubernetes-vault", "staging"] {
        shell.one(&format!("vault auth tune -options=kv_mount= -options=cluster_keys= {mount}/")).await?;
    }
    is_refused(&shell, &beds, "run add-application shop api", "Set KV_MOUNT").await?;
    let as_the_notes_print = "INSTALLATION=staging run add-application shop api";
    is_refused(&shell, &beds, as_the_notes_print, "its applications use staging-secret/").await?;

    let printed = run(&shell, "KV_MOUNT=secret sh deploy/vault/install.sh").await?;
    ensure!(printed.contains("an application of staging uses staging-secret/"), "{printed}");
    let printed = run(&shell, "KUBECONFIG=$PRODUCTION KV_MOUNT=staging-secret sh deploy/vault/install.sh").await?;
    ensure!(printed.contains("an application of kubernetes-vault uses secret/"), "{printed}");

    run(&shell, "run install").await?;
    let record = production.vault()?.read("sys/auth/staging").await?["data"]["options"].take();
    ensure!(record["kv_mount"].is_null() && record["cluster_keys"].is_string(), "{record}");

    let wrong_name = "KUBECONFIG=owner.json INSTALLATION=kubernetes-vault run remove-application shop web";
    is_refused(&shell, &beds, wrong_name, "the role_ids in this cluster are not those of").await?;
    run(&shell, "KUBECONFIG=owner.json run remove-application shop web").await?;
    shell.one("vault read auth/kubernetes-vault/role/shop.web && ! vault read auth/staging/role/shop.web").await?;

    tokio::join!(production.stop(), staging.stop());
    Ok(())
}
