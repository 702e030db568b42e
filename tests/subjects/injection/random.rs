//! `lint` and a real API server get the same seeded random pods, and must refuse the same ones.

use anyhow::{Context as _, Result, ensure};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use support::programs;

use super::{PREFIX, Release, container, dry_run, from_secret, pod};
use crate::helpers::clusters::file;

/// A debug build of `lint` needs a few seconds for these.
const PODS: usize = 150;

const OPTIONS: [(&str, &[&str]); 16] = [
    ("containers", &["app", "app, side", "other", ""]),
    ("cpu", &["1m", "0.0009", "1e-3", ".5", "1.", "+1", "-1", "1 m", "900u"]),
    ("credentials", &["token", "none", "secret-id", "Token"]),
    ("discard-token", &["true", "false"]),
    ("keep", &["true", "false", "yes"]),
    ("kep", &["true"]),
    ("memory", &["8Mi", "8388607", "8M", "0.5Gi", "1E7", "64MB", "64K", "Mi"]),
    ("on-change", &["restart", "reload", "http://localhost:80/a", "http://localhost/é"]),
    ("readiness", &["true", "false"]),
    ("refresh-interval", &["1m", "0s", "1d"]),
    ("resolve", &["secret/db", "Secret/db, configmap/web", "db"]),
    ("run-as-user", &["0", "1000", "01", "root", "4294967296"]),
    ("secret-env", &["B=secret/a#k", "side/A=secret/a#k\n# a", "é=secret/a#k"]),
    ("secret-files", &["a=secret/a#k", "a=secret/a#k mode=0400", "# a"]),
    ("secrets-path", &["/etc/app", "/var/run/secrets", "/a/../b", "/ü"]),
    ("unresolved-references", &["refuse", "warn", "never"]),
];
const VALUES: [&str; 7] = [
    "",
    "vault:8200/v1",
    "vault::secret/a#k",
    "vault:secret/a#k",
    "vault:secret/é?version=2#k",
    "é${vault:secret/a#k encode=url}$$",
    "vault:secret/a",
];

pub(super) async fn agree_with_lint(release: &Release<'_>) -> Result<()> {
    let mut rng = StdRng::seed_from_u64(1);
    let pods: Vec<Value> = (0..PODS).map(|number| random_pod(&mut rng, number)).collect();
    let path = file(release.bed, "random.json", &json!(pods).to_string())?;
    let output =
        tokio::process::Command::new(programs::controller()?).args(["lint", "-o=json", &path]).output().await?;
    let report: Value = serde_json::from_slice(&output.stdout)?;
    let findings = report["findings"].as_array().context("no findings")?;
    ensure!(findings.iter().all(|finding| finding["code"] != "unchecked-pod"), "{report}");

    let mut refused = 0;
    for pod in &pods {
        let is_error = |one: &&Value| one["object"]["name"] == pod["metadata"]["name"] && one["severity"] == "error";
        let error = findings.iter().find(is_error);
        let refusal = dry_run(release.bed, &release.namespace, pod).await?.err();
        ensure!(error.is_some() == refusal.is_some(), "{pod}\nlint: {error:?}\nthe API server: {refusal:?}");
        refused += usize::from(refusal.is_some());
    }

    ensure!((PODS / 5..PODS * 4 / 5).contains(&refused), "{refused} of {PODS} are refused, which tests only one side");
    Ok(())
}

fn pick<T: Copy>(rng: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(rng).expect("each list has choices")
}

fn random_pod(rng: &mut StdRng, number: usize) -> Value {
    let mut options = Vec::new();
    for _ in 0..rng.random_range(0..4) {
        let (name, values) = pick(rng, &OPTIONS);
        options.push((name, pick(rng, values)));
    }

    let mut spec = json!({
        "automountServiceAccountToken": rng.random_bool(0.5),
        "hostNetwork": rng.random_bool(0.2),
        "securityContext": {"fsGroup": pick(rng, &[None, Some(1)])},
        "terminationGracePeriodSeconds": pick(rng, &[None, Some(600)]),
        "containers": [random_container(rng, "app")],
        "volumes": [
            {"name": "config", "configMap": {"name": "web", "defaultMode": pick(rng, &[None, Some(0o400)])}},
            {"name": pick(rng, &["cache", "vault-secrets", "vault-credentials"])},
        ],
    });

    if rng.random_bool(0.5) {
        spec["initContainers"] = json!([random_container(rng, "side")]);
    }

    let mut pod = pod(&options, spec);
    pod["metadata"]["name"] = json!(format!("pod-{number}"));
    pod["metadata"]["labels"] = json!({format!("{PREFIX}{}", pick(rng, &["approle", "role"])): "shop.db"});
    pod
}

fn random_container(rng: &mut StdRng, name: &str) -> Value {
    let mut container = container(name, &[("A", pick(rng, &VALUES)), ("KEY", "")]);
    if rng.random_bool(0.7) {
        container["env"][1] = from_secret("KEY", "db");
    }

    container["securityContext"] = json!({"runAsUser": pick(rng, &[None, Some(0), Some(1), Some(2)])});
    container["volumeMounts"] =
        json!([{"name": "config", "mountPath": pick(rng, &["/a", "/etc/app/a", "/vault/secrets"])}]);
    container
}
