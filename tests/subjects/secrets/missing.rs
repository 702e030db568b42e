//! Each command of the client, with each thing missing that it needs.

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::Testbed;

use super::states::{AS_VIEWER, add_viewer};
use crate::helpers::clusters::file;
use crate::rotation::{STAY, apply, template, with_installation, workload};

const SECRETS: &str = "secrets -n rotation";
const RELEASE: &str = "secrets -f web.json";
const ENV_FROM: &str = "env-from secret/rotation/default --name web";
const CLUSTER: &str = "lint --cluster -n rotation";
const INJECTION: &str = "check --injection -n rotation";

const OF_VAULT: &[&str] = &[SECRETS, RELEASE, ENV_FROM];
const OF_CLUSTER: &[&str] =
    &[SECRETS, "secrets -A", "secrets -n rotation --refresh", CLUSTER, "lint --cluster -A", INJECTION];

/// The variables, the commands, their further arguments, and the exit code.
const ROWS: &[(&str, &[&str], &str, u8)] = &[
    ("", &[SECRETS, RELEASE, ENV_FROM, CLUSTER, INJECTION, "lint web.json"], "", 0),
    // The token.
    ("VAULT_TOKEN=", OF_VAULT, "", 3),
    ("VAULT_TOKEN=ended", OF_VAULT, "", 3),
    ("VAULT_TOKEN=ended", &[SECRETS, RELEASE], "--strict", 1),
    ("VAULT_TOKEN=ended", &[SECRETS, RELEASE], "--prove", 1),
    ("VAULT_TOKEN=", &["watch --listen 127.0.0.1:0"], "", 2),
    // A permission.
    ("VAULT_TOKEN=$WITHOUT_POLICY", OF_VAULT, "", 3),
    ("", OF_CLUSTER, "--as no-rights", 3),
    (AS_VIEWER, &[CLUSTER, INJECTION], "", 3),
    // Vault, and the cluster.
    ("VAULT_ADDR=http://127.0.0.1:1", OF_VAULT, "", 3),
    ("KUBECONFIG=down.json", OF_CLUSTER, "", 3),
    ("KUBECONFIG=none.json", OF_CLUSTER, "", 2),
    // The namespace, and what else selects pods.
    ("", &["secrets", "secrets --refresh", "lint --cluster", "check --injection"], "-n typo", 3),
    ("", &["secrets --strict", "secrets --prove"], "-n typo", 1),
    ("", &[SECRETS], "-l app=typo", 3),
    ("", &[SECRETS, RELEASE], "secret/typo", 3),
    // The input.
    ("", &["lint", "lint --references", "lint --fix --approle a"], "/dev/null", 3),
    ("", &["secrets -f", "lint --fix --approle a --patches"], "/dev/null", 2),
    ("", &["lint", "lint web.json --values", "secrets -f", "check --bindings", "check --config"], "none.yaml", 2),
    ("", &["env-from --name web"], "secret/rotation/typo", 1),
    ("", &["check", "status", "explain pod a/b", "recover", "ca", "run", ""], "", 2),
    // What is there, and wrong.
    ("", &["secrets -f"], "misspelt.json", 1),
    ("VAULT_TOKEN=ended", &["secrets -f"], "misspelt.json", 3),
    ("", &["secrets -f", "lint"], "unlabelled.json", 1),
    ("", &["lint web.json", "version", "completion bash"], "> /dev/full", 2),
];

pub(super) async fn each(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        let web = workload("Deployment", &template("web", "approle", &STAY), json!({}));
        apply(bed, std::slice::from_ref(&web)).await?;
        add_viewer(shell).await?;

        let web = file(bed, "web.json", &web.to_string())?;
        shell.one(&format!("cp {web} web.json && sed 's/#colour/#color/' web.json > misspelt.json")).await?;
        shell.one("jq '.spec.template.metadata = {}' web.json > unlabelled.json").await?;
        shell.one(r#"jq '.clusters[0].cluster.server = "https://127.0.0.1:1"' viewer.json > down.json"#).await?;
        shell.one("WITHOUT_POLICY=$(vault token create -policy=default -field=token)").await?;
        shell.one(&format!("kubernetes-vault {SECRETS} --wait 100s")).await?;

        for (variables, commands, arguments, code) in ROWS {
            for command in *commands {
                let command = format!("{variables} kubernetes-vault {command} {arguments}");
                let printed = shell.one(&format!("{{ {command}; }} 2>&1; echo \"code $?\"")).await?;

                ensure!(printed.ends_with(&format!("code {code}\n")), "{command} must exit with {code}: {printed}");
                ensure!(printed.lines().count() > 1, "{command} says nothing");
            }
        }
        Ok(())
    })
    .await
}
