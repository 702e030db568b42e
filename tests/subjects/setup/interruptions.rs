//! Each command loses Vault before each of its writes in turn. The same command must then finish the work.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::helpers::{Site, is_valid, log_in};
use super::proxy::{Fault, Proxy};

/// More than any of these commands makes.
const WRITES_MAX: usize = 100;

pub(super) async fn are_finished(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    site.run("kubectl create namespace shop").await?;

    let init = "init production --context testbed --store own --application shop.web --service-account-login --pod-vault-addr https://v";
    step_by_step(&site, init).await?;
    ensure!(site.bed.vault()?.list("production-pki/issuers").await?.len() == 1, "there is not exactly one CA");
    site.run("cp production.yaml first.yaml").await?;

    site.edit("{applications: {shop: {api: {}}}, teams: {red: {login: approle}}}").await?;
    step_by_step(&site, "apply production.yaml").await?;
    site.says("kubernetes-vault apply production.yaml", "Nothing to do.").await?;

    let mut tokens = Vec::new();
    for approle in ["shop.web", "shop.api", "red.apps"] {
        tokens.push(log_in(&site.bed, "production", approle).await?);
    }
    for command in [
        "lock-out first.yaml shop.web",
        "let-in first.yaml shop.web",
        "remove first.yaml shop.api",
        "remove first.yaml red",
    ] {
        step_by_step(&site, command).await?;
    }
    for token in tokens {
        ensure!(!is_valid(&site.bed, &token).await?, "a token has survived");
    }
    site.says("kubernetes-vault apply first.yaml", "\n\nNothing to do.").await?;
    site.run("! vault policy list | grep -e red -e api && ! vault list auth/production/role | grep -e red -e api")
        .await?;

    step_by_step(&site, "remove first.yaml --all").await?;
    site.run(
        "! { vault auth list && vault secrets list && vault policy list; } | grep -v administrator | grep ^production",
    )
    .await?;
    site.bed.stop().await;
    Ok(())
}

/// Each run may make one more write than the last one. It only ends with a success.
async fn step_by_step(site: &Site, command: &str) -> Result<()> {
    let allowed = Arc::new(AtomicUsize::new(0));
    let left = Arc::clone(&allowed);
    let proxy = Proxy::start(&site.bed, move |line| {
        let only_asks = line.starts_with("GET ")
            || ["login", "lookup", "capabilities", "create-orphan"].iter().any(|word| line.contains(word));
        let may_pass =
            only_asks || left.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok();
        if may_pass { Fault::None } else { Fault::Refusal }
    })
    .await?;

    // Most writes are not repeated, so one for each run stops the command at each of them. The others need more.
    let mut last = String::new();
    let mut writes = 0;
    for run in 0..WRITES_MAX {
        allowed.store(writes, Ordering::SeqCst);
        let Err(error) = site.run(&format!("(export {}; k {command})", proxy.variables)).await else {
            ensure!(run > 0, "{command} was never interrupted");
            return Ok(());
        };

        let printed = format!("{error:#}");
        ensure!(printed.contains("Run the same command again to finish."), "{printed}");
        let plan = printed.split("Stopped after").next().unwrap_or_default().to_owned();
        writes = if plan == last { writes + 1 } else { 1 };
        last = plan;
    }
    anyhow::bail!("{command} never finishes:\n{last}")
}
