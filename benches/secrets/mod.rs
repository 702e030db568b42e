//! Secrets as files: the init container and `keep`, beside Vault Agent with templates for the same secrets.
//!
//! The two take turns, because the machine's speed changes within minutes. Our time includes the controller's push.

pub(crate) mod logins;
mod refresh;
mod runs;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use self::runs::{COMPARED, FEW, LINE_BYTES, MANY, NOTHING, Run, Runs, SECTION, Wanted, set_up_vault};
use crate::helpers::controller::Controller;
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::helpers::vault_agent::Login;

/// One for each of the KV secrets and the certificate, and one for each of their two mounts.
const REQUESTS: usize = FEW + 1 + 2;
/// The sizes of a ConfigMap's text: one line, 100 KiB and 1 MiB.
const TEXT_BYTES: [usize; 3] = [LINE_BYTES, 100 << 10, 1 << 20];
/// The default memory limit, less the two copies of 8 MiB of files that the memory volumes hold during an update.
const LIMITS_PEAK_MIB: f64 = 64.0 - 16.0;

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("secrets as files, beside Vault Agent");
    set_up_vault(rig).await?;

    let mut controller = Controller::start(rig, "bench-secrets", SECTION).await?;
    controller.wait_until_ready().await?;

    let mut runs =
        Runs { rig, init: &rig.init, role_id: rig.role_id(SECTION).await?, login: Login::with_approle(rig)?, count: 0 };
    let (mut ours, mut agent, mut few, mut many) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for _ in 0..sizes.init_starts {
        ours.push(runs.init_container(COMPARED).await?);
        agent.push(runs.agent().await?);
        few.push(runs.init_container(Wanted { kv: FEW, ..NOTHING }).await?);
        many.push(runs.init_container(Wanted { kv: MANY, ..NOTHING }).await?);
    }

    let median = |runs: &[Run], of: fn(&Run) -> f64| quantile(&mut runs.iter().map(of).collect::<Vec<_>>(), 0.5);
    let time = |runs| median(runs, |run| run.until_files_ms);
    let peak = |runs| median(runs, |run| run.peak_mib);
    let agent_time = time(&agent)?;
    let agent_peak = peak(&agent)?;
    report.row("secrets_files_p50_ms", time(&ours)?, "ms", Target::AtMost(agent_time / 5.0), "-");
    report.row("secrets_init_peak_mib", peak(&ours)?, "MiB", Target::AtMost(agent_peak / 40.0), "-");

    let few_time = time(&few)?;
    let many_time = time(&many)?;
    report.row("secrets_100_to_10_ratio", many_time / few_time, "", Target::AtMost(10.0), "-");
    report.note(format!("secrets: {few_time:.1} ms for {FEW} references, {many_time:.1} ms for {MANY}"));

    measure_texts(&mut runs, sizes, report).await?;
    measure_keystore(&mut runs, sizes, report).await?;
    Box::pin(refresh::measure(&mut runs, report)).await?;

    let (requests, for_token) = audited(rig, Box::pin(runs.init_container(COMPARED))).await?;
    report.row("secrets_vault_requests", requests as f64, "", Target::AtMost(REQUESTS as f64), "-");
    let (agent_requests, _) = audited(rig, Box::pin(runs.agent())).await?;
    let (keep, agent_at_rest) = runs.sidecars_at_rest().await?;
    report.row("secrets_keep_peak_mib", keep, "MiB", Target::AtMost(agent_at_rest / 40.0), "-");
    report.note(format!(
        "secrets: Vault Agent takes {agent_time:.0} ms, {agent_peak:.0} MiB ({agent_at_rest:.0} MiB as a sidecar) and \
         {agent_requests} requests; not counted are requests below auth/, {for_token} with our token"
    ));

    // Last, because it replaces the secrets.
    measure_limits(&mut runs, report).await?;
    controller.stop().await
}

/// The responses have nearly 8 MiB in all. By default, Vault accepts 10,000 keys in an object, and 1 MiB in a string.
async fn measure_limits(runs: &mut Runs<'_>, report: &mut Report) -> Result<()> {
    let names = (0..9_000).map(|n| format!("k{n:04}")).chain(["password".to_owned()]);
    let short_keys: Value = names.map(|name| (name, "v")).collect();
    let large_value = json!({"password": "x".repeat(1_000_000)});

    let mut peak: f64 = 0.0;
    for (shape, kv, secret) in [("9,000 keys", 75, short_keys), ("1 MB", 8, large_value)] {
        for n in 0..kv {
            runs.rig.bed.vault()?.write_secret(&format!("{SECTION}/{n}"), &secret).await?;
        }

        let init = runs.init_container(Wanted { kv, ..NOTHING }).await?.peak_mib;
        let keep = runs.keep_at_rest(Wanted { kv, ..NOTHING }).await?;
        report.note(format!("secrets: {init:.1} MiB for {kv} secrets of {shape}, and {keep:.1} MiB as a sidecar"));
        peak = peak.max(init).max(keep);
    }

    report.row("secrets_limits_peak_mib", peak, "MiB", Target::AtMost(LIMITS_PEAK_MIB), "-");
    Ok(())
}

async fn measure_keystore(runs: &mut Runs<'_>, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let with_keystore = Wanted { keystore: true, ..COMPARED };
    let mut added = Vec::new();
    for _ in 0..sizes.init_starts {
        let without = runs.init_container(COMPARED).await?.until_files_ms;
        added.push(runs.init_container(with_keystore).await?.until_files_ms - without);
    }

    report.row("keystore_added_p50_ms", quantile(&mut added, 0.5)?, "ms", Target::AtMost(20.0), "-");
    let memory = runs.keep_at_rest(with_keystore).await? - runs.keep_at_rest(COMPARED).await?;
    report.row("keystore_keep_added_mib", memory, "MiB", Target::AtMost(0.5), "-");
    Ok(())
}

async fn measure_texts(runs: &mut Runs<'_>, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let mut times = TEXT_BYTES.map(|_| Vec::new());
    let mut peak: f64 = 0.0;
    for _ in 0..sizes.init_starts {
        for (text_bytes, times) in TEXT_BYTES.into_iter().zip(&mut times) {
            let run = runs.init_container(Wanted { text_bytes, ..NOTHING }).await?;
            times.push(run.until_files_ms);
            peak = peak.max(run.peak_mib);
        }
    }

    let [line, small, large] = times.map(|mut times| quantile(&mut times, 0.5));
    let line = line?;
    let small = small?;

    let large = large?;
    let linear = TEXT_BYTES[2] as f64 / TEXT_BYTES[1] as f64;
    report.row("secrets_text_1_mib_to_100_kib_ratio", large / small, "", Target::AtMost(linear), "-");
    report.note(format!(
        "secrets: {line:.1} ms for a text of one line, {small:.1} ms for 100 KiB, {large:.1} ms and {peak:.1} MiB for 1 MiB"
    ));
    Ok(())
}

/// The requests of `run` with a token of the section's AppRole, by Vault's audit log: for secrets, and below `auth/`.
async fn audited(rig: &Rig, run: impl Future<Output = Result<Run>>) -> Result<(usize, usize)> {
    let vault = rig.bed.vault()?;
    let log = rig.bed.directory().join("secrets-audit.log");
    // Only now, because the log slows Vault down.
    vault.write("sys/audit/secrets", &json!({"type": "file", "options": {"file_path": log}})).await?;
    run.await?;
    vault.delete("sys/audit/secrets").await?;

    let entries =
        std::fs::read_to_string(&log)?.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
    std::fs::remove_file(&log)?;

    let requests =
        entries.iter().filter(|entry| entry["type"] == "request" && entry["auth"]["metadata"]["role_name"] == SECTION);
    let (for_token, for_secrets): (Vec<_>, Vec<_>) =
        requests.filter_map(|entry| entry["request"]["path"].as_str()).partition(|path| path.starts_with("auth/"));
    ensure!(for_secrets.len() > FEW, "the audit log lacks requests: {for_secrets:?}");
    Ok((for_secrets.len(), for_token.len()))
}
