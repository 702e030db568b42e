//! controller-vault.txt: starts with a real Vault and API server, valid and invalid settings, and SIGTERM.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use support::process::LIMIT;
use testbed::ROOT_TOKEN;

use crate::helpers::case::Case;
use crate::helpers::controller::{Controller, Settings, run_with_file};
use crate::helpers::vectors::{Section, sections};
use crate::helpers::world::World;

/// The recorded controller exited because it could not join another one, although none was configured.
const ALONE: &str = "a single replica needs no peers";
/// The Go version exits if Vault is unreachable. The controller retries with a back-off.
const WAITS: &str = "a Vault that cannot be reached is waited for";
/// A single replica needs no peers, so a service without endpoints causes only a warning.
const NO_ENDPOINTS: &str = "a service without endpoints is a warning";

pub(crate) fn cases() -> Vec<Case> {
    let one = |section: Section| Case::of(section, move |world| check(world, section));
    sections("controller-vault.txt").into_iter().map(one).collect()
}

async fn check(world: &World, section: Section) -> Result<()> {
    let namespace = world.namespace().await?;
    let good = Settings::good(world, &namespace);
    let with_token = |token: String| Settings { token, ..good.clone() };
    let recorded = section.exit_code().context("no recorded exit code")?;
    match section.title {
        "root token" => refused(world, &with_token(ROOT_TOKEN.to_owned()), &["root token"]).await?,
        "unknown token" => refused(world, &with_token("hvs.unknown".to_owned()), &["permission denied"]).await?,
        "token without a token role (ttl 1h)" => {
            let token = token(world, "auth/token/create", &json!({"ttl": "1h", "policies": ["default"]})).await?;
            refused(world, &with_token(token), &["token role", "vault.skipTokenRoleNameValidation"]).await?;
        }
        "same, skipTokenRoleNameValidation: true" => {
            let token = token(world, "auth/token/create", &json!({"ttl": "1h", "policies": ["default"]})).await?;
            let vault_more = "  skipTokenRoleNameValidation: true\n".to_owned();
            works(world, &Settings { vault_more, ..with_token(token) }).await.context(ALONE)?;
            return Ok(());
        }
        "token role not periodic, explicit_max_ttl" => {
            // Without permission to read its role, the error would be about that.
            let rules = "path \"auth/token/roles/*\" { capabilities = [\"read\"] }";
            world.bed.vault()?.write_policy("kubernetes-vault-roles", rules).await?;

            let role = json!({"allowed_policies": ["kubernetes-vault-roles"], "explicit_max_ttl": "1h"});
            world.bed.vault()?.write("auth/token/roles/not-periodic", &role).await?;

            let policies = json!({"policies": ["kubernetes-vault-roles"]});
            let token = token(world, "auth/token/create/not-periodic", &policies).await?;
            refused(world, &with_token(token), &["explicit_max_ttl", "period"]).await?;
        }
        "Vault refuses connections" => {
            let settings = Settings { vault: "http://127.0.0.1:9".to_owned(), ..good };
            let mut controller = Controller::start(world, &settings, &[])?;
            controller.local.process.wait_for_log("Vault is not usable yet; trying again").await.context(WAITS)?;
            controller.local.process.wait_for_log("refused").await?;
            controller.terminate().await?.expect(0, &[]).context(WAITS)?;
        }
        "service without endpoints" => {
            let mut controller = Controller::start(world, &Settings { service: "nosuch".to_owned(), ..good }, &[])?;
            let process = &mut controller.local.process;
            process.wait_for_log("the Endpoints default/nosuch cannot be read").await.context(NO_ENDPOINTS)?;
            process.wait_for_log("logged in to Vault").await?;

            let ended = controller.terminate().await?;
            ended.expect(0, &["endpoints \"nosuch\" not found"]).context(NO_ENDPOINTS)?;
            ensure!(!ended.err.contains("Status {"), "a data structure instead of words:\n{}", ended.err);
        }
        "no service account mounted" => {
            let yaml = "vault: {addr: 'http://127.0.0.1:9', token: t}\n\
                        kubernetes: {watchNamespace: default, serviceNamespace: default, service: kubernetes}\n";
            let environment = [("KUBERNETES_SERVICE_HOST", "10.96.0.1"), ("KUBERNETES_SERVICE_PORT", "443")];
            let ended = run_with_file(yaml, &environment).await?;
            ended.expect(1, &["service account token is mounted", "No such file or directory"])?;
        }
        "good, SIGTERM after 15 s" => {
            works(world, &good).await.context(ALONE)?;
            return Ok(());
        }
        "good config, SIGTERM after 16 s" => {
            works(world, &good).await?;
            ensure!(recorded == 0, "recorded as a failure");
            return Ok(());
        }
        "log-level error: nothing printed in 14 s" => {
            silent(world, &good).await?;
            ensure!(recorded == 0, "recorded as a failure");
            return Ok(());
        }
        _ => bail!("no case for this section"),
    }

    ensure!(recorded == 1, "recorded as a success");
    Ok(())
}

/// Expects exit code 1 and all `texts`, without the token in the output.
async fn refused(world: &World, settings: &Settings, texts: &[&str]) -> Result<()> {
    let ended = Controller::start(world, settings, &[])?.local.process.wait().await?;
    ended.expect(1, texts)?;
    ensure!(!ended.printed().contains(&settings.token), "the token got out:\n{}", ended.printed());
    Ok(())
}

/// Expects the controller to become ready, and to exit with 0 on SIGTERM.
async fn works(world: &World, settings: &Settings) -> Result<()> {
    let mut controller = Controller::logged_in(world, settings).await?;
    controller.local.wait_until_ready(LIMIT).await?;
    let ended = controller.terminate().await?;
    ended.expect(0, &[])?;
    ensure!(!ended.printed().contains(&settings.token), "the token got out:\n{}", ended.printed());
    Ok(())
}

/// The same at log level error, without any output.
async fn silent(world: &World, settings: &Settings) -> Result<()> {
    let mut controller = Controller::start(world, settings, &["--log-level", "error"])?;
    controller.local.wait_until_ready(LIMIT).await?;
    controller.metrics_with("kubernetesvault_vault_usable 1").await?;

    let ended = controller.terminate().await?;
    ended.expect(0, &[])?;
    ensure!(ended.printed().is_empty(), "it is not silent:\n{}", ended.printed());
    Ok(())
}

async fn token(world: &World, path: &str, request: &Value) -> Result<String> {
    let answer = world.bed.vault()?.write(path, request).await?;
    Ok(answer.pointer("/auth/client_token").and_then(Value::as_str).context("no token")?.to_owned())
}
