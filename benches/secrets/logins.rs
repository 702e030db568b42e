//! The same files with each login, and with a Vault that is far away. It needs a Vault with TLS.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::json;
use support::releases;

use super::runs::{COMPARED, NOTHING, Run, Runs, SECTION, Wanted, set_up_vault};
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::distance;
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::helpers::vault_agent::Login;
use crate::label::VARIABLES;

const ROUND_TRIP: Duration = Duration::from_millis(20);

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("both logins, beside Vault Agent");
    let released = releases::last().init_of_image().context("the release is not built: run `make bench`")?;
    set_up_vault(rig).await?;
    let (vault, ca) = (rig.bed.vault()?, rig.bed.directory().join("vault-ca.crt"));
    std::fs::write(&ca, vault.ca().context("Vault serves no TLS")?)?;
    let relay = distance::relay(vault.address().trim_start_matches("https://").parse()?, ROUND_TRIP).await?;
    let far = Login { address: format!("https://{relay}"), ca: Some(ca), account_token: None };
    let sections = vec![("vault", json!({"addr": far.address, "token": rig.token, "tls": {"caCert": far.ca}}))];
    let settings = Settings { sections, ..Settings::default() };
    let mut controller = Controller::start_with(rig, "bench-logins".to_owned(), SECTION, settings).await?;
    controller.wait_until_ready().await?;

    let account_token = Some(rig.enable_kubernetes_auth(vault, SECTION).await?);
    let near = Login { address: vault.plain_address(), ca: None, account_token: account_token.clone() };
    let far_with_account = Login { account_token, ..far.clone() };
    let mut runs = Runs { rig, init: &rig.init, role_id: rig.role_id(SECTION).await?, login: far.clone(), count: 0 };
    for (name, login, target) in [
        ("login_account_share", near, 0.125),
        ("login_account_far_share", far_with_account.clone(), 0.6),
        ("login_approle_far_share", far.clone(), 0.6),
    ] {
        runs.login = login;
        let (mut ours, mut agent) = (Vec::new(), Vec::new());
        for _ in 0..sizes.init_starts {
            ours.push(runs.with_login(COMPARED).await?.until_files_ms);
            agent.push(runs.agent().await?.until_files_ms);
        }
        let (ours, agent) = (quantile(&mut ours, 0.5)?, quantile(&mut agent, 0.5)?);
        report.row(name, ours / agent, "", Target::AtMost(target), "-");
        report.note(format!("{name}: {ours:.1} ms, and Vault Agent {agent:.0} ms"));
    }

    let near_with_tls = Login { address: vault.address().to_owned(), ..far_with_account.clone() };
    let logins = [
        (["login_near_to_release_ratio", "init_peak_near_to_release_ratio"], near_with_tls.clone(), COMPARED),
        (
            ["start_25_to_release_ratio", "init_peak_25_to_release_ratio"],
            near_with_tls,
            Wanted { variables: VARIABLES, ..NOTHING },
        ),
        (["login_far_to_release_ratio", "init_peak_far_to_release_ratio"], far_with_account, COMPARED),
    ];
    for (names, login, wanted) in logins {
        runs.login = login;
        compare_starts(&mut runs, &released, wanted, sizes, names, report).await?;
    }

    runs.login = far;
    compare_sidecars(&mut runs, &released, report).await?;
    controller.stop().await
}

async fn compare_starts<'a>(
    runs: &mut Runs<'a>,
    released: &'a Path,
    wanted: Wanted,
    sizes: &Sizes,
    [time_name, peak_name]: [&'static str; 2],
    report: &mut Report,
) -> Result<()> {
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..sizes.init_starts {
        runs.init = released;
        theirs.push(runs.with_login(wanted).await?);

        runs.init = &runs.rig.init;
        ours.push(runs.with_login(wanted).await?);
    }

    let time: fn(&Run) -> f64 = |run| run.until_files_ms;
    for (name, unit, figure) in [(time_name, "ms", time), (peak_name, "MiB", |run| run.peak_mib)] {
        let median = |runs: &[Run]| quantile(&mut runs.iter().map(figure).collect::<Vec<_>>(), 0.5);
        let (ours, theirs) = (median(&ours)?, median(&theirs)?);

        report.row(name, ours / theirs, "", Target::AtMost(1.05), "-");
        report.note(format!("{name}: {ours:.1} {unit}, and {theirs:.1} {unit} with the release"));
    }

    Ok(())
}

async fn compare_sidecars<'a>(runs: &mut Runs<'a>, released: &'a Path, report: &mut Report) -> Result<()> {
    runs.init = released;
    let theirs = runs.keep_at_rest(COMPARED).await?;

    runs.init = &runs.rig.init;
    let ours = runs.keep_at_rest(COMPARED).await?;

    report.row("keep_to_release_ratio", ours / theirs, "", Target::AtMost(1.05), "-");
    report.note(format!("a sidecar with TLS: {ours:.2} MiB, and {theirs:.2} MiB with the release"));
    Ok(())
}
