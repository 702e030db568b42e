//! Two tables: ordinary life, which pages no one, and the faults with their alerts.

use serde_json::{Value, json};

use super::deployment;
use crate::rotation::SECRET;

const KEEP: &[(&str, &str)] = &[("keep", "true")];

pub(super) struct Situation {
    pub(super) workload: Value,
    /// This command runs when the pods have started. `$own` is the workload's secret, which has `password=first`.
    pub(super) change: &'static str,
    pub(super) alerts: &'static [&'static str],
}

impl Situation {
    pub(super) fn name(&self) -> &str {
        self.workload["metadata"]["name"].as_str().unwrap_or_default()
    }
}

const CHANGE: &str = "vault kv put $own password=second";
const SAME_VALUE: &str = "vault kv put $own password=first";

/// Without a sidecar, we cannot know whether a value differs. The manual's route sets this alert apart.
const ONLY_VERSION: &[&str] = &[r#"SecretOutdated evidence="version""#];

pub(super) fn ordinary_life() -> Vec<Situation> {
    let rollback = "vault kv put $own password=wrong && vault kv rollback -version=1 $own";
    let lease = "database/creds/app#password";

    let mut of_bank_vaults = with_own_secret("other-tool", "none", &[]);
    of_bank_vaults["spec"]["template"]["metadata"]["annotations"] =
        json!({"vault.security.banzaicloud.io/vault-role": "a"});

    situations([
        (with_own_secret("same-value", "role", KEEP), SAME_VALUE, &[]),
        (with_own_secret("same-without-sidecar", "role", &[]), SAME_VALUE, ONLY_VERSION),
        (with_own_secret("another-key", "approle", KEEP), "vault kv patch $own other=second", &[]),
        (with_own_secret("rollback", "role", KEEP), rollback, &[]),
        (with_own_secret("rollout", "role", &[]), "kubectl -n rotation rollout restart deployment/rollout", &[]),
        (with_own_secret("restarts", "approle", &[("on-change", "restart")]), CHANGE, &[]),
        (task("Job", &deployment("job", "approle", lease, &[])), ":", &[]),
        (task("Pod", &deployment("task", "approle", lease, &[])), ":", &[]),
        (of_bank_vaults, ":", &[]),
    ])
}

pub(super) fn faults() -> Vec<Situation> {
    let unusable = &["SecretUnusable"][..];
    let failing = &["SecretFailing"][..];

    let mut misspelt = with_own_secret("misspelt-label", "approle", &[]);
    misspelt["spec"]["template"]["metadata"]["labels"]["pod.boostport.com/vault-approle"] = json!("rotation.typo");

    situations([
        (with_own_secret("no-sidecar", "role", &[]), CHANGE, ONLY_VERSION),
        (with_own_secret("no-restart", "approle", KEEP), CHANGE, &["SecretOutdated"]),
        (with_own_secret("patch-refused", "role", KEEP), CHANGE, &["SecretOutdated"]),
        (with_own_secret("deleted", "role", &[]), "vault kv delete $own", unusable),
        (with_own_secret("no-key", "approle", &[]), "vault kv put $own other=second", unusable),
        (with_own_secret("no-label", "none", &[]), ":", unusable),
        (deployment("expired", "approle", "short/creds/app#password", &[]), ":", unusable),
        (deployment("expiring", "approle", "database/creds/app#password", &[]), ":", &["SecretExpiresSoon"]),
        (deployment("denied", "role", "secret/of-others#password", &[]), ":", failing),
        (misspelt, ":", failing),
        (deployment("certificate", "role", &format!("{SECRET}/tls#crt"), &[]), ":", &["StoredCertificateExpiring"]),
        (
            deployment("new-mount", "approle", "later/a#password", &[]),
            ":",
            &[r#"WatcherDenied mount="later""#, "SecretUnknown"],
        ),
    ])
}

fn situations<const N: usize>(rows: [(Value, &'static str, &'static [&'static str]); N]) -> Vec<Situation> {
    rows.into_iter().map(|(workload, change, alerts)| Situation { workload, change, alerts }).collect()
}

pub(super) fn with_own_secret(name: &str, login: &str, annotations: &[(&str, &str)]) -> Value {
    deployment(name, login, &format!("{SECRET}/{name}#password"), annotations)
}

/// Returns a Job or a bare pod with the template of this Deployment.
fn task(kind: &str, deployment: &Value) -> Value {
    let name = &deployment["metadata"]["name"];
    let mut template = deployment["spec"]["template"].clone();
    template["spec"]["restartPolicy"] = json!("Never");

    if kind == "Job" {
        return json!({"apiVersion": "batch/v1", "kind": kind, "metadata": {"name": name}, "spec": {"template": template}});
    }

    template["metadata"]["name"] = name.clone();
    json!({"apiVersion": "v1", "kind": kind, "metadata": template["metadata"], "spec": template["spec"]})
}
