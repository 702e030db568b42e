//! The installation of the README, with restarts and both logins, on three nodes of Vault and a PostgreSQL server.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use serde_json::{Value, json};
use support::postgres::Postgres;
use support::programs;
use support::shell::Shell;
use testbed::{ROOT_TOKEN, Testbed, VaultApi, VaultCluster};

pub(super) const NAMESPACE: &str = "shop";

/// Its namespace, its StatefulSet and its container.
const CONTROLLER: &str = "kubernetes-vault";

/// The label of each login, without its prefix, and its role.
pub(super) const LOGINS: [(&str, &str); 2] = [("approle", "shop.web"), ("role", "applications")];

/// Tokens and leases have this TTL, in seconds. The longest outage, after the active node freezes, is below half of it.
const TTL: u64 = 120;
const MAX_TTL: u64 = 86_400;

/// A kubelet takes a minute, which the case `sidecars` has too.
const VOLUME_REFRESH: Duration = Duration::from_secs(2);

/// The file gets only the first of Vault's CAs. The two roles get short periods, which an `apply` must not undo.
const INSTALL: &str = r#"CHART=target/images/kubernetes-vault &&
    VAULT_CACERT=vault-ca.crt kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret \
      --file values.yaml --trial --service-account-login --yes &&
    echo '{restarts: {interval: 5s}, serviceAccountLogin: {caConfigMap: {name: vault-ca}}}' | add-values values.yaml &&
    helm install kubernetes-vault $CHART -n kubernetes-vault --create-namespace --values values.yaml &&
    kubectl create namespace shop &&
    kubectl -n shop create configmap vault-ca --from-file=ca.crt=vault-ca.crt &&
    add-application values.yaml shop web database/creds/app pki/issue/web &&
    echo 'installation: {unmanaged: [auth/kubernetes-vault/role/shop.web, auth/kubernetes-vault-jwt/role/applications]}' |
      add-values values.yaml"#;

pub(super) const WAIT_FOR_CONTROLLER: &str = "kubectl -n kubernetes-vault rollout status statefulset/kubernetes-vault";

const FILES: &str = "password=secret/shop/web#password
database.json=database/creds/app format=json
tls.crt=pki/issue/web?common_name=web#certificate";

#[derive(Default)]
pub(super) struct Options {
    pub(super) first_program: Option<PathBuf>,
    pub(super) vault_namespace: Option<&'static str>,
}

pub(super) struct Installation {
    pub(super) bed: Testbed,
    pub(super) vault: VaultCluster,
    pub(super) vault_namespace: Option<&'static str>,
    pub(super) postgres: Postgres,
    pub(super) shell: Shell,
    pub(super) pods: Api<Pod>,
}

impl Installation {
    pub(super) async fn start(options: Options, seed: u64) -> Result<Self> {
        let (bed, vault, postgres) = tokio::try_join!(
            biased;
            programs::testbed_with_images()?.without_vault().volume_refresh(VOLUME_REFRESH).start(),
            VaultCluster::start(options.first_program.as_deref(), seed),
            Postgres::start(),
        )?;
        let shell = Shell::for_cluster(&bed, &vault)?;
        if let Some(namespace) = options.vault_namespace {
            shell.one(&format!("vault namespace create {namespace} && VAULT_NAMESPACE={namespace}")).await?;
        }

        let pods = Api::namespaced(bed.client(), NAMESPACE);
        let installation = Self { bed, vault, vault_namespace: options.vault_namespace, postgres, shell, pods };
        installation.shell.one(INSTALL).await?;
        installation.set_up_vault().await?;
        installation.shell.one(WAIT_FOR_CONTROLLER).await.with_context(|| installation.controller_logs())?;
        Ok(installation)
    }

    fn controller_logs(&self) -> String {
        let log = |replica| self.bed.logs(CONTROLLER, &format!("{CONTROLLER}-{replica}"), CONTROLLER);

        (0..3).filter_map(|replica| log(replica).ok()).collect()
    }

    async fn set_up_vault(&self) -> Result<()> {
        let vault = self.administrator().await?;
        self.postgres.mount(&vault, "database", TTL, MAX_TTL).await?;

        let jwt_role = json!({"role_type": "jwt", "token_policies": "shop.web", "token_period": TTL});
        for (path, body) in [
            ("secret/data/shop/web", json!({"data": {"password": "first"}})),
            ("sys/mounts/pki", json!({"type": "pki"})),
            ("pki/root/generate/internal", json!({"common_name": "root", "key_type": "ec", "ttl": 2 * MAX_TTL})),
            ("pki/roles/web", json!({"allow_any_name": true, "key_type": "ec", "ttl": MAX_TTL})),
            ("auth/kubernetes-vault/role/shop.web", json!({"token_period": TTL})),
            ("auth/kubernetes-vault-jwt/role/applications", jwt_role),
        ] {
            vault.write(path, &body).await?;
        }

        Ok(())
    }

    /// A client of the node that is active now.
    pub(super) async fn administrator(&self) -> Result<VaultApi> {
        let cas = self.vault.ca() + &self.vault.next_ca();
        let api = VaultApi::new(self.vault.active().await?.api.address(), ROOT_TOKEN, Some(&cas))?;
        Ok(api.in_namespace(self.vault_namespace))
    }

    /// Adds the pod's Events and the logs of our containers to a failure of `check`.
    pub(super) async fn explained<T>(&self, pod: &str, check: impl Future<Output = Result<T>>) -> Result<T> {
        let error = match check.await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };

        let events = self.bed.kubectl(&["-n", NAMESPACE, "events", &format!("--for=pod/{pod}")]).await;
        let logs = ["vault-init", "vault-keep"].map(|name| self.bed.logs(NAMESPACE, pod, name).unwrap_or_default());
        Err(error.context(format!("the pod {pod}:\n{}{}", events.unwrap_or_default(), logs.concat())))
    }
}

/// A pod with the sidecar and a token. It has a KV secret, a database user and a certificate.
pub(super) fn pod_template(name: &str, (label, role): (&str, &str)) -> Value {
    json!({
        "metadata": {
            "name": name,
            "labels": {"app": name, format!("pod.boostport.com/vault-{label}"): role},
            "annotations": {
                "pod.boostport.com/vault-secret-files": FILES,
                "pod.boostport.com/vault-credentials": "token",
                "pod.boostport.com/vault-keep": "true",
            },
        },
        "spec": {"containers": [{
            "name": "app",
            "image": "busybox",
            "command": ["sh", "-c", "trap exit TERM; echo $PASSWORD; sleep 1d & wait"],
            "env": [{"name": "PASSWORD", "value": "vault:secret/shop/web#password"}],
        }]},
    })
}
