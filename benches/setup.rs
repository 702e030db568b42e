//! The commands of the set-up, beside the Terraform modules.

use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::{TryStreamExt as _, stream};
use reqwest::Method;
use serde_json::{Map, Value, json};
use support::paths::repository;
use support::programs;
use support::shell::Shell;
use testbed::{Testbed, Vault, VaultOptions};
use tokio::process::Command;

use crate::helpers::distance;
use crate::helpers::report::{Report, Target};

const NAMESPACES: usize = 100;
const APPLICATIONS_PER_NAMESPACE: usize = 10;
const FAR: Duration = Duration::from_millis(20);
const CREATIONS_AT_ONCE: usize = 16;
/// Terraform needs minutes.
const LIMIT: Duration = Duration::from_secs(1_800);

const TERRAFORM: &str = r#"module "application" {
  source       = "../deploy/terraform/application"
  count        = 1000
  installation = { name = "terraform", kv_mount = "secret", kv2_mounts = ["secret"] }
  namespace    = "n${floor(count.index / 10)}"
  name         = "a${count.index % 10}"
}"#;

struct Run<'a> {
    bed: &'a Testbed,
    vault: &'a Vault,
    shell: Shell,
}

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    let bed = Testbed::builder().nodes(0).vault(VaultOptions { tls: true, lasting: false }).start().await?;
    let run = Run { bed: &bed, vault: bed.vault()?, shell: Shell::new(&bed, true)? };

    let measured = run.measure(report).await;
    bed.stop().await;
    measured
}

impl Run<'_> {
    async fn measure(&self, report: &mut Report) -> Result<()> {
        let namespaces = format!(
            r#"printf '{{"apiVersion": "v1", "kind": "Namespace", "metadata": {{"name": "n%s"}}}}' {{0..{}}}"#,
            NAMESPACES - 1
        );
        self.shell.one(&format!("{namespaces} | kubectl create -f -")).await?;

        let plain = self.vault.plain_address();
        let far = format!("http://{}", distance::relay(plain.trim_start_matches("http://").parse()?, FAR).await?);
        let near = self.apply("near", self.vault.address(), [30.0, 5.0], report).await?;
        self.apply("far", &far, [60.0, 10.0], report).await?;

        self.lock_outs(report).await?;
        self.terraform(near, report).await
    }

    /// Runs a command without the shell's limit, and with the client itself as `$CLIENT`.
    async fn seconds(&self, command: &str) -> Result<f64> {
        let place = self.shell.one(r#"printf '%s\n' "$PWD" "$PATH""#).await?;
        let (directory, path) = place.trim().split_once('\n').context("no directory")?;

        let mut bash = Command::new("bash");
        bash.args(["-ec", command]).current_dir(directory).envs(self.bed.variables()?).env("PATH", path);
        bash.env("CLIENT", programs::client()?).stdin(Stdio::null()).kill_on_drop(true);

        let begin = Instant::now();
        let output = tokio::time::timeout(LIMIT, bash.output()).await??;
        ensure!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(begin.elapsed().as_secs_f64())
    }

    /// Returns the seconds of the first run, and of one with nothing to do.
    async fn apply(&self, name: &str, address: &str, limits: [f64; 2], report: &mut Report) -> Result<[f64; 2]> {
        let names: Map<String, Value> =
            (0..APPLICATIONS_PER_NAMESPACE).map(|number| (format!("a{number}"), json!({}))).collect();
        let applications: Map<String, Value> =
            (0..NAMESPACES).map(|number| (format!("n{number}"), json!(names))).collect();
        let values = json!({"installation": {"applications": applications}, "injection": {"roleIdConfigMap": name}});

        let init = format!(
            "kubernetes-vault init {name} --context testbed --store {name} --service {name} --share-cluster --yes"
        );
        self.shell.one(&format!("{init} && add-values {name}.yaml <<< '{values}'")).await?;

        let apply = format!("VAULT_ADDR={address} \"$CLIENT\" apply {name}.yaml");
        let seconds = [self.seconds(&format!("{apply} --yes")).await?, self.seconds(&apply).await?];
        for ((run, seconds), limit) in ["first", "unchanged"].into_iter().zip(seconds).zip(limits) {
            report.row(&format!("setup_apply_{run}_{name}_s"), seconds, "s", Target::AtMost(limit), "");
        }
        Ok(seconds)
    }

    async fn lock_outs(&self, report: &mut Report) -> Result<()> {
        let mut count = 0;
        for (approle, tokens) in [("n0.a1", 1_000), ("n0.a2", 10_000)] {
            self.add_tokens(tokens - count).await?;
            count = tokens;

            let token = self.log_in(approle).await?;
            let lock_out = format!("\"$CLIENT\" lock-out near.yaml {approle} --yes | grep 'Revoked tokens: 1'");
            let (stopped, revoked) = tokio::try_join!(self.seconds_until_it_stops(&token), self.seconds(&lock_out))?;

            report.row(&format!("setup_lock_out_stop_{tokens}_s"), stopped, "s", Target::AtMost(1.0), "");
            report.row(&format!("setup_lock_out_revoke_{tokens}_s"), revoked, "s", Target::AtMost(15.0), "");
        }
        Ok(())
    }

    async fn add_tokens(&self, count: usize) -> Result<()> {
        let request = json!({"policies": ["default"]});
        let create = async |_| self.vault.write("auth/token/create", &request).await.map(drop);

        stream::iter((0..count).map(Ok)).try_for_each_concurrent(CREATIONS_AT_ONCE, create).await
    }

    async fn log_in(&self, approle: &str) -> Result<String> {
        let role = format!("auth/near/role/{approle}");
        let ids = format!(
            "role_id=$(vault read -field=role_id {role}/role-id) secret_id=$(vault write -f -field=secret_id {role}/secret-id)"
        );

        self.shell.one(&format!("vault write -field=token auth/near/login {ids}")).await
    }

    async fn seconds_until_it_stops(&self, token: &str) -> Result<f64> {
        let begin = Instant::now();

        loop {
            match self.vault.call(Method::GET, "auth/token/lookup-self", Some(token), None).await {
                Ok(_) => tokio::time::sleep(Duration::from_millis(5)).await,
                Err(error) if format!("{error:#}").contains("permission denied") => {
                    return Ok(begin.elapsed().as_secs_f64());
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// The modules write nothing into the cluster, so they have less to do.
    async fn terraform(&self, client: [f64; 2], report: &mut Report) -> Result<()> {
        let tools = self.shell.one(&format!("'{}/scripts/opentofu'", repository().display())).await?;
        let tools = tools.trim();
        let tofu = format!("'{tools}/tofu' -chdir=bench");
        self.shell
            .one(&format!(
                "vault auth enable -path=terraform approle && mkdir bench && echo '{TERRAFORM}' > bench/main.tf"
            ))
            .await?;
        self.shell.one(&format!("{tofu} init -plugin-dir='{tools}/providers'")).await?;

        for (run, command, client) in
            [("first", "apply -auto-approve", client[0]), ("unchanged", "plan -detailed-exitcode", client[1])]
        {
            let seconds = self.seconds(&format!("{tofu} {command}")).await?;
            report.row(&format!("setup_terraform_{run}_s"), seconds, "s", Target::None, "");
            report.row(&format!("setup_apply_{run}_share"), client / seconds, "", Target::AtMost(0.1), "");
        }
        Ok(())
    }
}
