//! Without a controller, the watcher patches each old sidecar once, and no other pod. So does `secrets --refresh`.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::Testbed;

use super::{NAME, address, deployment, install, metric, wait_for_metric};
use crate::helpers::helm::remove_release;
use crate::helpers::shell::Shell;
use crate::rotation::containers::create_static_role;
use crate::rotation::{NAMESPACE, SECRET, apply, list};

const PATCHED: &[&str] = &[r#"result="patched""#];
const OUTDATED: &[&str] = &[r#"state="outdated""#];

const INSTALL: &str = r#"kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file values.yaml --yes --no-controller &&
    echo 'watcher: {refreshSelector: app!=excluded}' | add-values values.yaml && vault secrets enable -path=old kv &&
    helm install kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --create-namespace --values values.yaml &&
    kubectl create namespace rotation && vault kv put secret/rotation/default password=first &&
    vault kv put secret/rotation/default/other password=first && vault kv put old/subkeys/a password=first"#;

/// Each `apply` would undo the change of a role that it manages.
const ALLOW_DATABASE: &str = r#"role=auth/kubernetes-vault-jwt/role/applications &&
    echo "installation: {unmanaged: [$role]}" | add-values values.yaml &&
    echo 'path "database/*" { capabilities = ["read"] }' | vault policy write rotation.default - &&
    vault write $role role_type=jwt token_policies=kubernetes-vault-applications,rotation.default"#;

const LOG_IN: &str = r#"WATCHER=$(kubectl -n kubernetes-vault create token kubernetes-vault-watcher --audience=kubernetes-vault-login |
    vault write -field=token auth/kubernetes-vault-jwt/login role=kubernetes-vault-watcher jwt=-)"#;

pub(super) async fn exactly_once(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    let vault = bed.vault()?;
    postgres.mount(vault, "database", 3_600, 3_600).await?;

    let shell = Shell::new(bed, true)?;
    let result = async {
        shell.one(INSTALL).await?;
        create_static_role(&shell, &postgres).await?;
        shell.one(ALLOW_DATABASE).await?;
        install(&shell).await?;
        check_policy_in_vault(&shell).await?;

        apply(bed, &workloads()).await?;
        wait_for_metric(&address(bed).await?, &[r#"state="current""#], 7.0).await?;

        patches_old_sidecars(bed, &shell).await?;
        quota_delays_only_its_path(bed, &shell).await?;
        needs_its_admission_policy(bed, &shell).await?;
        user_can_ask_once(bed, &shell).await
    };
    let result = Box::pin(result).await;

    bed.kubectl(&["delete", "namespace", NAMESPACE, "--ignore-not-found"]).await?;
    for path in ["mounts/database", "mounts/old", "mounts/later"] {
        vault.delete(&format!("sys/{path}")).await?;
    }
    result.and(remove_release(bed).await)
}

fn workloads() -> [Value; 7] {
    let password = format!("{SECRET}#password");

    [
        with_file("file", &password),
        with_file("excluded", &password),
        with_file("pinned", &format!("{SECRET}?version=1#password")),
        with_file("other", &format!("{SECRET}/other#password")),
        with_file("static-role", "database/static-creds/fixed#password"),
        deployment("variable", "role", &password, &[("keep", "true")]),
        deployment("no-sidecar", "role", &password, &[]),
    ]
}

fn with_file(name: &str, reference: &str) -> Value {
    let mut workload = deployment(name, "role", "", &[("keep", "true"), ("secret-files", &format!("a={reference}"))]);

    workload["spec"]["template"]["spec"]["containers"][0]["env"] = json!([]);
    workload
}

/// Returns the value of `vault-refresh` for each workload that has one.
async fn annotations(bed: &Testbed) -> Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();

    for pod in list(bed, "/api/v1/{}/pods").await? {
        let metadata = &pod["metadata"];
        if let Some(value) = metadata["annotations"]["pod.boostport.com/vault-refresh"].as_str() {
            found.insert(metadata["labels"]["app"].as_str().unwrap_or_default().to_owned(), value.to_owned());
        }
    }
    Ok(found)
}

async fn check_policy_in_vault(shell: &Shell) -> Result<()> {
    shell.one(LOG_IN).await?;
    for path in ["secret/data/rotation/default", "old/subkeys/a", "database/static-creds/fixed", "database/creds/app"] {
        let printed = shell.one(&format!("! VAULT_TOKEN=$WATCHER vault read {path}")).await?;
        ensure!(printed.contains("permission denied"), "{path}: {printed}");
    }

    let apply = "kubernetes-vault apply values.yaml";
    let policy = "vault policy read kubernetes-vault-watcher";
    shell
        .one(&format!(
            "vault secrets enable -path=later kv-v2 && {{ {apply}; [ $? = 4 ]; }} && ! {policy} | grep later/"
        ))
        .await?;
    shell.one(&format!("{apply} --yes && {policy} | grep later/subkeys/")).await.map(drop)
}

async fn patches_old_sidecars(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell.one(&format!("vault kv put {SECRET} password=second && vault write -f database/rotate-role/fixed")).await?;
    shell.one(&format!("kubernetes-vault secrets -n {NAMESPACE} -l 'app in (file,static-role)' --wait 60s")).await?;

    let first = address(bed).await?;
    wait_for_metric(&first, PATCHED, 3.0).await?;
    wait_for_metric(&first, OUTDATED, 3.0).await?;
    let patched = annotations(bed).await?;
    ensure!(patched.keys().eq(["file", "static-role", "variable"]), "{patched:?}");

    // The excluded pod shows that the new watcher has gone through all pods.
    shell.one(&format!("kubectl -n kubernetes-vault delete pod -l app.kubernetes.io/name={NAME}")).await?;
    shell.one(&format!("kubectl -n kubernetes-vault rollout status deployment/{NAME}")).await?;
    let second = address(bed).await?;
    wait_for_metric(&second, &[r#"result="skipped""#], 2.0).await?;
    ensure!(metric(&second, PATCHED).await? == 0.0 && annotations(bed).await? == patched, "a pod was patched again");
    Ok(())
}

async fn quota_delays_only_its_path(bed: &Testbed, shell: &Shell) -> Result<()> {
    let address = address(bed).await?;
    shell.one("vault write sys/quotas/config enable_rate_limit_response_headers=true").await?;
    shell.one("vault write sys/quotas/rate-limit/database path=database/ rate=1 interval=1h block_interval=1h").await?;

    let change = format!(
        "vault kv put {SECRET} password=third && kubernetes-vault secrets -n {NAMESPACE} -l app=file --wait 30s"
    );
    let result = async {
        wait_for_metric(&address, &["kubernetesvault_watcher_unchecked_pods"], 1.0).await?;
        shell.one(&change).await?;
        wait_for_metric(&address, PATCHED, 2.0).await
    };

    let result = result.await;
    shell.one("vault delete sys/quotas/rate-limit/database").await?;
    result
}

async fn needs_its_admission_policy(bed: &Testbed, shell: &Shell) -> Result<()> {
    let before = annotations(bed).await?;
    shell.one(&format!("kubectl delete validatingadmissionpolicybinding kubernetes-vault-{NAME}")).await?;

    let as_watcher = format!("--as=system:serviceaccount:kubernetes-vault:{NAME} -n {NAMESPACE}");
    shell.one(&format!("until kubectl {as_watcher} label pods -l app=file a=b --dry-run=server; do :; done")).await?;
    // Its last test of the policy would serve for a minute.
    let watcher = format!("-l app.kubernetes.io/name={NAME}");
    let restart = format!(
        "kubectl -n kubernetes-vault delete pod {watcher} && kubectl -n kubernetes-vault rollout status deployment/{NAME}"
    );
    shell.one(&restart).await?;
    shell.one(&format!("vault kv put {SECRET}/other password=second")).await?;

    wait_for_metric(&address(bed).await?, &[r#"result="refused""#], 1.0).await?;
    let log = shell.one(&format!("kubectl -n kubernetes-vault logs deployment/{NAME}")).await?;
    ensure!(log.contains("no admission policy limits") && annotations(bed).await? == before, "{log}");
    Ok(())
}

async fn user_can_ask_once(bed: &Testbed, shell: &Shell) -> Result<()> {
    let secrets = format!("kubernetes-vault secrets -n {NAMESPACE} --refresh");
    let before = annotations(bed).await?;

    let view = "create rolebinding viewer --clusterrole=view --user=viewer";
    let printed = shell.one(&format!("kubectl -n {NAMESPACE} {view} && {secrets} --as viewer; test $? = 1")).await?;
    ensure!(printed.contains("cannot ask 6 of the sidecars") && annotations(bed).await? == before, "{printed}");

    let printed = shell.one(&format!("{secrets} {SECRET}/other --wait 60s")).await?;
    let after = annotations(bed).await?;
    let mut changed = after.iter().filter(|(name, value)| before.get(*name) != Some(value));
    ensure!(printed.contains("selected pods (1)") && changed.all(|(name, _)| name == "other"), "{printed}");

    let printed = shell.one(&format!("{secrets} secret/typo; test $? = 3")).await?;
    ensure!(printed.contains("No pod is selected"), "{printed}");

    // The pod without a sidecar cannot be asked.
    let printed = shell.one(&format!("{secrets}; test $? = 3")).await?;
    ensure!(printed.contains("selected pods (6)") && !annotations(bed).await?.contains_key("no-sidecar"), "{printed}");
    Ok(())
}
