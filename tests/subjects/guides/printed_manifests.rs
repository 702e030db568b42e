//! Follows the Kustomize guide with printed manifests in another namespace: from an empty Vault to a secret in a pod,
//! and back.

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, ResourceExt as _};
use serde_json::json;
use testbed::{Testbed, poll_until};

use super::commands::{READ, REMOVE_MANIFESTS, uninstall};
use crate::helpers::LIMIT;
use crate::helpers::pages::{other_steps, replaced};
use crate::helpers::shell::Shell;

/// Not the guide's namespace, so that the test shows that the flags work everywhere.
const SYSTEM: &str = "vault-system";
const TEAM: &str = "team-a";
/// The manifests that the guide applies.
const PROFILE: &str = "-k \"${MANIFESTS:?}/${PROFILE:?}\"";
/// The manifests that the reader has printed.
const OWN: &str = "-f kubernetes-vault.yaml";
/// By default Vault locks a role after this many failed logins.
const LOCKS_A_ROLE: usize = 5;

testbed::cases! {
    #[pages("docs/other-installations.md")]
    #[slow] Cluster: install_page_brings_secrets_to_pods_in_each_mode = production,
}

async fn production(bed: &Testbed) -> Result<()> {
    match installed(bed).await {
        Ok(()) => Ok(()),
        Err(error) => Err(error.context(logs(bed).await)),
    }
}

async fn installed(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    let namespace = format!("NAMESPACE={SYSTEM}");
    shell.all(&replaced(other_steps(&["variables"])?, "NAMESPACE=kubernetes-vault", &namespace)?).await?;
    shell.all(&other_steps(&["vault"])?).await?;

    // A second run finds nothing to change.
    shell.all(&replaced(other_steps(&["vault"])?, " --yes", "")?).await?;

    fail_to_log_in(bed).await?;
    let own = "kubernetes-vault manifests production";
    shell.one(&format!("{own} --namespace={SYSTEM} --watch-namespace='~^team-' > kubernetes-vault.yaml")).await?;

    shell.all(&other_steps(&["secrets"])?).await?;
    // The page's commands keep the user's own bindings.
    let bindings = "--from-literal=own.yaml='bindings: [{name: a, approles: [sample-app], namespaces: [team-a]}]'";
    shell.one(&format!("kubectl -n {SYSTEM} create configmap kubernetes-vault-bindings {bindings}")).await?;
    shell.all(&replaced(other_steps(&["kustomize"])?, PROFILE, OWN)?).await?;

    let printed = shell.all(&other_steps(&["sample"])?).await?;
    ensure!(printed.contains(READ), "the sample has read no secret:\n{printed}");

    apart(bed).await?;
    let sample = format!("kubernetes-vault manifests sample-app --namespace={TEAM}");
    // The first pod does not authenticate, and the second does.
    for flags in ["--mode=secret-id", &format!("--mode=wrapped-secret-id --controller-namespace={SYSTEM}")] {
        shell.one(&format!("{sample} {flags} | kubectl apply --server-side -f -")).await?;
    }

    let pods: Api<Pod> = Api::namespaced(bed.client(), TEAM);
    poll_until("three applications that have read their secret", LIMIT, || async {
        let pods = pods.list(&ListParams::default()).await?;
        let has_read = |pod: &&Pod| {
            // There is no log before the container has started.
            let log = bed.logs(TEAM, &pod.name_any(), "sample-app").unwrap_or_default();
            log.contains(READ)
        };
        Ok((pods.iter().filter(has_read).count() == 3).then_some(()))
    })
    .await?;

    shell.one("kubectl -n vault-system exec service/kubernetes-vault -- kubernetes-vault check --all-pods").await?;

    shell.one(&format!("kubectl delete namespace {TEAM}")).await?;
    uninstall(bed, &shell, &replaced(other_steps(&REMOVE_MANIFESTS)?, PROFILE, OWN)?).await
}

/// As a pod does with a role_id of another role. Pods with the right role_id must not be locked out.
async fn fail_to_log_in(bed: &Testbed) -> Result<()> {
    let role = bed.vault()?.read("auth/approle/role/sample-app/role-id").await?;
    let login = json!({"role_id": role["data"]["role_id"], "secret_id": "of another role"});
    for _ in 0..LOCKS_A_ROLE {
        ensure!(bed.vault()?.write("auth/approle/login", &login).await.is_err(), "Vault takes any secret_id");
    }
    Ok(())
}

/// Each replica is on another node.
async fn apart(bed: &Testbed) -> Result<()> {
    let pods: Api<Pod> = Api::namespaced(bed.client(), SYSTEM);
    let all = pods.list(&ListParams::default()).await?;
    let mut nodes: Vec<_> = all.iter().filter_map(|pod| pod.spec.as_ref()?.node_name.clone()).collect();
    nodes.sort();
    nodes.dedup();
    ensure!(nodes.len() == 3, "three replicas are on {nodes:?}");
    Ok(())
}

async fn logs(bed: &Testbed) -> String {
    let mut logs = String::new();
    for namespace in [SYSTEM, TEAM] {
        let pods: Api<Pod> = Api::namespaced(bed.client(), namespace);
        let Ok(all) = pods.list(&ListParams::default()).await else { continue };
        for pod in all {
            let name = pod.name_any();
            let spec = pod.spec.unwrap_or_default();
            for container in spec.init_containers.iter().flatten().chain(&spec.containers) {
                let log = bed.logs(namespace, &name, &container.name).unwrap_or_else(|error| error.to_string());
                let lines: Vec<&str> = log.lines().collect();
                let tail = lines[lines.len().saturating_sub(25)..].join("\n");
                logs = format!("{logs}--- {namespace}/{name} {}\n{tail}\n", container.name);
            }
        }
    }

    logs
}
