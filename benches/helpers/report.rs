//! The table: measured values, their targets, and the Go version's values.

use std::time::Instant;

use anyhow::{Context as _, Result};
use serde_json::json;
use support::paths::target_directory;

/// The limit for a value.
#[derive(Clone, Copy)]
pub(crate) enum Target {
    AtMost(f64),
    AtLeast(f64),
    /// The value is only reported.
    None,
}

/// The rows of the table, in order. A name that ends with `_` stands for all that begin with it.
const NAMES: &[&str] = &[
    "delivery_p50_ms",
    "delivery_p99_ms",
    "start_to_token_p50_ms",
    "burst_share_of_vault",
    "cpu_ms_per_delivery",
    "cpu_share_of_vault",
    "cpu_per_pod_life_ratio",
    "rss_mib_20k_running",
    "rss_kib_per_pending",
    "api_lists_idle_10min",
    "surplus_secret_ids",
    "init_size_mib",
    "init_rss_mib",
    "init_listen_ms",
    "vault_agent_token_p50_ms",
    "vault_agent_rss_mib",
    "secrets_files_p50_ms",
    "secrets_init_peak_mib",
    "secrets_keep_peak_mib",
    "secrets_limits_peak_mib",
    "secrets_100_to_10_ratio",
    "secrets_vault_requests",
    "login_account_share",
    "login_account_far_share",
    "login_approle_far_share",
    "restart_p50_ms",
    "reports_rss_mib",
    "reports_slowdown",
    "restarts_slowdown",
    "restarts_to_plain_ratio",
    "refused_patches_per_minute",
    "slow_api_call_max_s",
    "slow_api_reports",
    "label_added_p50_ms",
    "setup_",
    "lint_5_mib_ms",
    "lint_5_mib_peak_mib",
    "lint_50_to_5_ratio",
    "lint_one_manifest_ms",
    "lint_refusal_",
    "lint_cluster_",
    "check_all_pods_",
    "secrets_release_",
    "env_from_",
    "failover_kill_p50_ms",
    "failover_kill_max_ms",
    "failover_term_max_ms",
    "failover_cut_max_ms",
    "delivery_p50_ms_3",
    "burst_share_of_vault_3",
    "ledger_deliveries_per_s",
    "leader_changes_under_burst",
    "catch_up_100k_s",
    "disk_mib_1m",
    "rss_mib_replica",
    "cpu_percent_idle",
    "failover_to_release_ratio",
    "ledger_to_release_ratio",
    "rss_to_release_ratio",
    "metrics_p99_ms",
    "metrics_kib",
    "stranger_slowdown",
    "bindings_us_per_pod",
    "delivery_p50_ms_proven",
    "burst_proven_share",
    "keep_idle_cpu_ms",
    "keep_rss_mib",
    "node_sealed_p95_s",
    "node_frozen_p95_s",
    "active_frozen_p95_s",
    "active_frozen_after_p95_s",
    "active_killed_max_s",
    "node_loss_failed_pods",
    "start_requests",
    "kind_pod_start_p50_ms",
    "kind_init_p50_ms",
    "image_init_mib",
    "image_controller_mib",
];

struct Row {
    name: String,
    value: f64,
    unit: &'static str,
    target: Target,
    reference: &'static str,
}

pub(crate) struct Report {
    rows: Vec<Row>,
    notes: Vec<String>,
    load_at_start: String,
    started: Instant,
}

impl Row {
    fn met(&self) -> bool {
        match self.target {
            Target::AtMost(most) => self.value <= most,
            Target::AtLeast(least) => self.value >= least,
            Target::None => true,
        }
    }

    fn cells(&self) -> [String; 6] {
        let met = if self.met() { "met" } else { "MISSED" };
        let (target, met) = match self.target {
            Target::AtMost(most) => (format!("<= {}", round(most)), met),
            Target::AtLeast(least) => (format!(">= {}", round(least)), met),
            Target::None => ("-".to_owned(), ""),
        };

        [
            self.name.clone(),
            round(self.value).to_string(),
            self.unit.to_owned(),
            target,
            met.to_owned(),
            self.reference.to_owned(),
        ]
    }
}

impl Report {
    pub(crate) fn new() -> Self {
        Self { rows: Vec::new(), notes: Vec::new(), load_at_start: load(), started: Instant::now() }
    }

    pub(crate) fn say(&self, what: &str) {
        eprintln!("{:6.1} s  {what}", self.started.elapsed().as_secs_f64());
    }

    /// Adds a row.
    pub(crate) fn row(&mut self, name: &str, value: f64, unit: &'static str, target: Target, reference: &'static str) {
        self.say(&format!("{name} = {} {unit}", round(value)));
        self.rows.push(Row { name: name.to_owned(), value, unit, target, reference });
    }

    /// Adds a note under the table.
    pub(crate) fn note(&mut self, text: String) {
        self.say(&text);
        self.notes.push(text);
    }

    /// A value that was measured earlier.
    pub(crate) fn value(&self, name: &str) -> Result<f64> {
        let row = self.rows.iter().find(|row| row.name == name);
        row.map(|row| row.value).with_context(|| format!("{name} was not measured"))
    }

    /// Prints the table and writes it to a file.
    pub(crate) fn finish(mut self) -> Result<()> {
        let names = |name: &str, row: &Row| name == row.name || (name.ends_with('_') && row.name.starts_with(name));
        self.rows.sort_by_key(|row| NAMES.iter().position(|name| names(name, row)));
        self.print();

        let rows: Vec<_> = self
            .rows
            .iter()
            .map(|row| {
                let target = match row.target {
                    Target::AtMost(limit) | Target::AtLeast(limit) => Some(round(limit)),
                    Target::None => None,
                };

                json!({
                    "name": row.name, "value": round(row.value), "unit": row.unit,
                    "target": target, "met": row.met(),
                })
            })
            .collect();

        let path = target_directory().join("bench.json");
        let text = serde_json::to_string_pretty(&rows)?;
        std::fs::write(&path, text + "\n").with_context(|| format!("cannot write {}", path.display()))?;
        println!("written to {}", path.display());
        Ok(())
    }

    fn print(&self) {
        let head = ["name", "value", "unit", "target", "", "reference"].map(str::to_owned);
        let lines: Vec<_> = std::iter::once(head).chain(self.rows.iter().map(Row::cells)).collect();
        let width = |column: usize| lines.iter().map(|line| line[column].len()).max().unwrap_or_default();
        println!();

        for line in &lines {
            // Numbers are aligned to the right, text to the left.
            let cells: Vec<_> = (0..line.len())
                .map(|column| match column {
                    1 | 3 => format!("{:>w$}", line[column], w = width(column)),
                    _ => format!("{:<w$}", line[column], w = width(column)),
                })
                .collect();
            println!("{}", cells.join("  ").trim_end());
        }

        println!();
        for note in &self.notes {
            println!("- {note}");
        }

        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        println!(
            "- {cores} cores, shared with API server, etcd and Vault; load average {} before, {} after; took {:.0} s",
            self.load_at_start,
            load(),
            self.started.elapsed().as_secs_f64()
        );
    }
}

/// The value at a quantile, by nearest rank. Sorts `values`.
pub(crate) fn quantile(values: &mut [f64], share: f64) -> Result<f64> {
    values.sort_by(f64::total_cmp);
    let rank = (values.len() as f64 * share).ceil() as usize;
    values.get(rank.saturating_sub(1)).copied().context("nothing was measured")
}

pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> Result<f64> {
    quantile(&mut Vec::from_iter(values), 0.5)
}

fn round(value: f64) -> f64 {
    (value * 100.0).round() / 100.0
}

fn load() -> String {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    text.split(' ').next().unwrap_or_default().to_owned()
}
