//! Runs a command for a user who has an administrator's kubeconfig, a token for Vault, and no other settings.

use std::collections::BTreeSet;
use std::fs;
use std::process::Stdio;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::ByteString;
use serde_json::{Value, json};
use testbed::{ROOT_TOKEN, Testbed, Vault, VaultOptions};

use super::proxy::{self, Listener, Seen};

pub(super) const MARKER: &str = "m4rker";

pub(super) const ASK_CLUSTER: &str = r#""$OURS" secrets "${flags[@]}""#;
pub(super) const ASK_VAULT: &str = r#""$OURS" secrets --strict -f pod.yaml"#;

const POD: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {pod.boostport.com/vault-approle: default.web}}
spec:
  containers:
    - {name: web, image: web, command: [web], env: [{name: A, value: "vault:secret/web#a"}]}
"#;
const CONTROLLER: &str = "
vault: {addr: $VAULT_ADDR, token: $VAULT_TOKEN}
kubernetes: {watchNamespace: default, serviceNamespace: default, service: kubernetes-vault}
";

pub(super) struct Home {
    variables: Vec<(&'static str, String)>,
    files: Vec<(&'static str, String)>,
    seen: Seen,
    _servers: (Vault, [Listener; 3]),
}

#[derive(PartialEq, Debug)]
pub(super) struct Outcome {
    pub(super) works: bool,
    at_proxy: BTreeSet<String>,
    /// Of the login plugin or the token helper.
    runs: usize,
}

impl Home {
    pub(super) async fn new(bed: &Testbed) -> Result<Self> {
        let plane = bed.control_plane();
        let vault = Vault::start_another(&VaultOptions { tls: true, lasting: false }).await?;
        vault.write_secret("web", &json!({"a": "b"})).await?;

        let seen = Seen::default();
        let proxy = proxy::start(seen.clone()).await?;
        let to_cluster = proxy::port_forward(&plane.url()).await?;
        let to_vault = proxy::port_forward(&vault.plain_address()).await?;

        let variables = vec![
            ("PATH", std::env::var("PATH")?),
            ("OURS", support::programs::controller()?.display().to_string()),
            ("KUBECTL", plane.kubectl().display().to_string()),
            ("VAULT", vault.program().display().to_string()),
            ("MARKER", MARKER.to_owned()),
            ("PROXY", format!("localhost:{}", proxy.port)),
            ("SERVER", plane.url()),
            ("SERVER_IP", plane.ip().to_string()),
            ("CLUSTER_FORWARD", to_cluster.port.to_string()),
            ("TOKEN", viewer_token(bed).await?),
            ("VAULT_ADDR", vault.address().to_owned()),
            ("VAULT_TOKEN", ROOT_TOKEN.to_owned()),
            ("PLAIN", vault.plain_address()),
            ("STRICT", vault.strict_address()),
            ("VAULT_FORWARD", to_vault.port.to_string()),
        ];

        let files = vec![
            ("pod.yaml", POD.to_owned()),
            ("kubernetes-vault.yml", CONTROLLER.to_owned()),
            ("runs", String::new()),
            ("admin.crt", of_administrator(bed, "client-certificate-data")?),
            ("admin.key", of_administrator(bed, "client-key-data")?),
            ("cluster-ca.crt", plane.ca()),
            ("cluster-issuer.pem", plane.ca_bundle()),
            ("vault-ca.crt", vault.ca().context("no TLS")?),
            ("vault-issuer.pem", vault.ca_bundle().context("no TLS")?),
        ];
        Ok(Self { variables, files, seen, _servers: (vault, [proxy, to_cluster, to_vault]) })
    }

    /// Also returns all that the command has printed.
    pub(super) async fn run(&self, row: &str, command: &str) -> Result<(Outcome, String)> {
        let directory = tempfile::tempdir()?;
        let home = directory.path();
        for (name, content) in &self.files {
            fs::write(home.join(name), content)?;
        }

        let script = [include_str!("home.sh"), row, "[[ -e config ]] || write_config", ": >ready", command].join("\n");
        let mut bash = tokio::process::Command::new("bash");
        bash.env_clear().envs(self.variables.clone()).env("HOME", home).current_dir(home);
        let output = bash.args(["-c", &script]).stdin(Stdio::null()).kill_on_drop(true).output().await?;
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        ensure!(home.join("ready").exists(), "the row itself fails: {row}\n{printed}");

        let at_proxy = std::mem::take(&mut *self.seen.lock());
        let runs = fs::read(home.join("runs"))?.len();
        Ok((Outcome { works: output.status.success(), at_proxy, runs }, printed))
    }
}

fn of_administrator(bed: &Testbed, field: &str) -> Result<String> {
    let config: Value = serde_json::from_slice(&fs::read(bed.kubeconfig())?)?;
    let ByteString(pem) = serde_json::from_value(config["users"][0]["user"][field].clone())?;
    Ok(String::from_utf8(pem)?)
}

/// This account may list and watch pods. It may impersonate itself, but no UID.
async fn viewer_token(bed: &Testbed) -> Result<String> {
    let rbac = "apiVersion: rbac.authorization.k8s.io/v1, metadata: {name: clients}";
    let objects = format!(
        "---\n{{kind: ServiceAccount, apiVersion: v1, metadata: {{name: clients}}}}
---\n{{kind: Role, {rbac}, rules: [{{apiGroups: [''], resources: [namespaces, pods, serviceaccounts],
  verbs: [get, list, watch, impersonate]}}]}}
---\n{{kind: RoleBinding, {rbac}, roleRef: {{kind: Role, name: clients, apiGroup: rbac.authorization.k8s.io}},
  subjects: [{{kind: ServiceAccount, name: clients}}]}}"
    );
    bed.kubectl(&["apply", "-f", &crate::helpers::clusters::file(bed, "clients.yaml", &objects)?]).await?;
    Ok(bed.kubectl(&["create", "token", "clients"]).await?.trim().to_owned())
}
