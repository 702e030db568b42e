//! No secret is ever shown: the controller runs at every log level and in both formats, with failures, and everything
//! that it prints, writes and serves is searched for every secret that it has handled.
//!
//! docs/operations.md lists what is never logged. `tests/e2e/controller/canary.rs` checks all programs together.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::ListParams;
use rcgen::{CertificateParams, KeyPair};
use reqwest::Method;
use serde_json::Value;
use support::simulated_init_container::{Reaction, Receiver};
use testbed::{ControllerPolicy, KnownSecrets};

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: no_output_contains_a_secret,
}

const LEVELS: [&str; 4] = ["debug", "info", "warn", "error"];
const FORMATS: [&str; 2] = ["text", "json"];

async fn no_output_contains_a_secret(suite: &Suite) -> Result<()> {
    let mut runs = Vec::new();
    for format in FORMATS {
        for level in LEVELS {
            runs.push(run(suite, level, format, false));
        }
        // Again with a Vault whose errors repeat the request.
        runs.push(run(suite, "debug", format, true));
    }

    try_join_all(runs).await.map(drop)
}

async fn run(suite: &Suite, level: &'static str, format: &'static str, bad_vault: bool) -> Result<()> {
    let namespace = namespace(suite, &format!("canary-{level}-{format}")).await?;
    let mut needles = KnownSecrets::default();
    let proxy = FaultProxy::start(suite).await?;
    let settings = settings(suite, level, format, bad_vault.then_some(&proxy), &mut needles).await?;
    if bad_vault {
        repeat_the_token(&proxy, settings.token.as_deref().unwrap_or_default());
    }

    let mut controller = Controller::start_with(suite, &namespace, settings).await?;
    let core = controller.limits()?.lines().find(|line| line.starts_with("Max core file size")).map(str::to_owned);
    ensure!(
        core.as_ref().is_some_and(|line| line.matches(" 1 ").count() == 2 || line.matches(" 0 ").count() == 2),
        "a crash may leave a core dump: {core:?}"
    );

    let pods = PushedPods::up(suite, &namespace).await?;
    pods.check_events(suite).await?;

    let mut everything = vec![
        ("the metrics".to_owned(), controller.local.metrics().await?),
        ("the status".to_owned(), controller.status().await?),
    ];

    for (path, content) in controller.storage()? {
        everything.push((path.display().to_string(), String::from_utf8_lossy(&content).into_owned()));
    }

    controller.terminate()?;
    controller.exit_code().await?;

    let events: Api<Event> = Api::namespaced(suite.bed.client(), &namespace);
    for event in events.list(&ListParams::default()).await? {
        everything.push(("an Event".to_owned(), serde_json::to_string(&event)?));
    }

    everything.push(("the log".to_owned(), controller.log()));

    let pushes = pods.collect_secrets(suite, &mut needles).await?;
    ensure!(needles.len() >= 3 + 2 * 4, "only {} secrets are known", needles.len());
    for (name, text) in &everything {
        if let Some(line) = needles.line(text) {
            anyhow::bail!("{level} {format}: a secret is in {name}: {line}");
        }
    }
    check_what_was_searched(&everything, &pushes)?;
    check_log(&controller.log(), level, format)
}

/// A configuration in which every value that can be secret is secret.
async fn settings(
    suite: &Suite,
    level: &str,
    format: &str,
    proxy: Option<&FaultProxy>,
    needles: &mut KnownSecrets,
) -> Result<Settings> {
    let token = suite.token(ControllerPolicy::Full).await?;
    let key = KeyPair::generate()?;
    let certificate = CertificateParams::new(vec!["controller".to_owned()])?.self_signed(&key)?;
    let (secret, pem) = (key.serialize_der(), key.serialize_pem());

    // The end of a private key, as hex: unique random bytes.
    let secret: String = secret.iter().rev().take(32).map(|byte| format!("{byte:02x}")).collect();
    let stem = suite.bed.directory().join(suite.name("canary"));
    let (key_file, cert_file) = (stem.with_extension("key"), stem.with_extension("crt"));
    std::fs::write(&key_file, &pem)?;
    std::fs::write(&cert_file, certificate.pem())?;
    needles.add(&token);
    needles.add(&secret);
    pem.lines().filter(|line| !line.starts_with('-')).for_each(|line| needles.add(line));

    Ok(Settings {
        vault: proxy.map(FaultProxy::url),
        token: Some(token),
        vault_lines: match proxy {
            Some(_) => String::new(),
            None => format!("    clientCert: {}\n    clientKey: {}\n", cert_file.display(), key_file.display()),
        },
        sections: format!("raft: {{secrets: {secret}}}\n"),
        arguments: vec![format!("--log-level={level}"), format!("--log-format={format}")],
        ..Settings::default()
    })
}

/// Each kind of Vault error once, with the token in it.
fn repeat_the_token(proxy: &FaultProxy, token: &str) {
    let body: &'static str = format!(r#"{{"errors":["no good: {token}"]}}"#).leak();
    for status in [403, 400, 500, 503] {
        // After a 403 the controller asks again without metadata.
        let times = if status == 403 { 2 } else { 1 };
        proxy.inject("/secret-id", Fault::Answer(status, Vec::new(), body), times);
    }

    proxy.inject("/destroy", Fault::Answer(500, Vec::new(), body), 1);
}

struct PushedPods {
    pods: BTreeMap<&'static str, (Pod, Receiver)>,
}

impl PushedPods {
    async fn up(suite: &Suite, namespace: &str) -> Result<Self> {
        let mut pods = BTreeMap::new();
        let scripts: [(&'static str, &[Reaction]); 4] = [
            ("takes", &[Reaction::Accepts]),
            ("refuses", &[Reaction::Echoes(400)]),
            ("tries", &[Reaction::Echoes(503), Reaction::Accepts]),
            ("dies", &[Reaction::Truncates]),
        ];
        for (name, script) in scripts {
            let (pod, receiver) = Pod::running(suite, namespace, name, script).await?;
            pods.insert(name, (pod, receiver));
        }

        Ok(Self { pods })
    }

    fn pod(&self, name: &str) -> Result<&(Pod, Receiver)> {
        self.pods.get(name).with_context(|| format!("no pod {name}"))
    }

    async fn check_events(&self, suite: &Suite) -> Result<()> {
        for (name, reason) in
            [("takes", "SecretIdDelivered"), ("refuses", "PushRefused"), ("tries", "SecretIdDelivered")]
        {
            self.pod(name)?.0.event(suite, reason).await?;
        }

        let (pod, receiver) = self.pod("dies")?;
        receiver.wait_for(1).await?;
        pod.event(suite, "SecretIdRetrying").await?;

        // The termination message repeats the token: the worst case.
        let words = receiver.pushes()[0].message["token"].as_str().unwrap_or_default().to_owned();
        pod.exit(suite, 1, &words).await?;
        suite.wait_for_secret_ids(&pod.role, 0).await
    }

    /// Collects all wrapping tokens, `secret_id`s and `role_id`s. Returns the attempts that were pushed.
    async fn collect_secrets(&self, suite: &Suite, needles: &mut KnownSecrets) -> Result<Vec<String>> {
        let vault = suite.vault()?;
        let mut attempts = Vec::new();
        for (pod, receiver) in self.pods.values() {
            let role_id = vault.read(&format!("auth/approle/role/{}/role-id", pod.role)).await?;
            needles.add(role_id.pointer("/data/role_id").and_then(Value::as_str).context("no role_id")?);

            for push in receiver.pushes() {
                let token = push.message["token"].as_str().context("a push without a token")?;
                needles.add(token);
                attempts.push(push.attempt().to_owned());

                // The last accepted token can still be unwrapped.
                let unwrapped = vault.call(Method::POST, "sys/wrapping/unwrap", Some(token), None).await;
                if let Ok(answer) = unwrapped {
                    needles.add(answer.pointer("/data/secret_id").and_then(Value::as_str).context("no secret_id")?);
                }
            }
        }

        Ok(attempts)
    }
}

/// An empty search would pass, so check that every source has content.
fn check_what_was_searched(everything: &[(String, String)], attempts: &[String]) -> Result<()> {
    let named = |name: &str, text: &str| everything.iter().any(|(of, found)| of.contains(name) && found.contains(text));
    ensure!(named("the metrics", "kubernetesvault_push_outcomes_total{outcome=\"unable\"} 1"), "not the metrics");
    ensure!(named("an Event", "[token]"), "no Event shows what a receiver repeated");
    ensure!(named("the status", "leader"), "not the status");

    for attempt in attempts {
        ensure!(named("raft", attempt), "the ledger's files were not searched: attempt {attempt} is in none");
    }

    Ok(())
}

struct Line {
    level: String,
    delivered: bool,
    fields: BTreeMap<&'static str, String>,
}

/// The fields in the log line of a delivery.
const FIELDS: [&str; 5] = ["pod", "pod.uid", "role", "attempt", "duration_ms"];

impl Line {
    fn of_json(text: &str) -> Result<Self> {
        let entry: Value = serde_json::from_str(text).with_context(|| format!("no JSON: {text}"))?;
        let field = |name: &'static str| entry.get(name).map(|value| (name, value.to_string()));
        Ok(Self {
            level: entry["level"].as_str().unwrap_or_default().to_owned(),
            delivered: entry["message"] == "delivered",
            fields: FIELDS.into_iter().filter_map(field).collect(),
        })
    }

    fn of_text(text: &str) -> Self {
        let field = |name: &'static str| {
            let rest = text.split_once(&format!(" {name}="))?.1;
            Some((name, rest.split(' ').next().unwrap_or_default().to_owned()))
        };

        Self {
            level: text.split_whitespace().nth(1).unwrap_or_default().to_owned(),
            delivered: text.contains(" delivered pod="),
            fields: FIELDS.into_iter().filter_map(field).collect(),
        }
    }

    fn has(&self, field: &str) -> bool {
        self.fields.contains_key(field)
    }
}

/// Level, format and fields are those that docs/operations.md promises.
fn check_log(log: &str, level: &str, format: &str) -> Result<()> {
    let rank = |level: &str| LEVELS.iter().position(|other| other.eq_ignore_ascii_case(level));
    let mut delivered: BTreeMap<String, usize> = BTreeMap::new();
    for text in log.lines() {
        let line = if format == "json" { Line::of_json(text)? } else { Line::of_text(text) };
        let at = rank(&line.level);
        ensure!(at.is_some() && at >= rank(level), "at {level} there is a line of {}: {text}", line.level);
        ensure!(!line.has("attempt") || (line.has("pod") && line.has("pod.uid")), "an attempt of which pod? {text}");

        if line.delivered {
            ensure!(FIELDS.iter().all(|field| line.has(field)), "fields are missing: {text}");
            ensure!(line.fields["duration_ms"].parse::<u64>().is_ok(), "{text}");
            *delivered.entry(line.fields["attempt"].clone()).or_default() += 1;
        }
    }

    let deliveries = if rank(level) <= rank("info") { 2 } else { 0 };
    ensure!(delivered.len() == deliveries && delivered.values().all(|times| *times == 1), "{delivered:?}");
    ensure!((rank(level) <= rank("warn")) == log.contains("not delivered: "), "what came to nothing is at warn");
    Ok(())
}
