//! Runs `check` and `explain`, and checks what they print.

use std::cell::RefCell;
use std::path::PathBuf;
use std::process::Output;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use testbed::{ControllerPolicy, poll_until};

use crate::helpers::controller::{Controller, program};
use crate::helpers::suite::{LIMIT, Suite};

pub(crate) const SEALED: &str = r#"{"errors":["Vault is sealed"]}"#;
pub(crate) const STANDBY: &str = r#"{"standby":true}"#;
pub(crate) const DENIED: &str = r#"{"errors":["permission denied"]}"#;

pub(crate) struct Printed {
    pub(crate) code: Option<i32>,
    pub(crate) text: String,
}

impl Printed {
    pub(crate) fn of(output: Output) -> Result<Self> {
        let text = String::from_utf8(output.stdout)? + &String::from_utf8(output.stderr)?;
        ensure!(!text.contains('\u{1b}'), "a pipe got colours: {text:?}");
        Ok(Self { code: output.status.code(), text })
    }

    pub(crate) fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.text).with_context(|| format!("exit code {:?}: {}", self.code, self.text))
    }

    pub(crate) fn says(&self, code: i32, words: &[&str]) -> Result<()> {
        let says = self.code == Some(code) && words.iter().all(|word| self.text.contains(word));
        ensure!(says, "not {code} with {words:?}, but {:?}:\n{}", self.code, self.text);
        Ok(())
    }

    /// Cause and remedy of each finding of this level.
    pub(crate) fn findings(&self, level: &str) -> Result<Vec<String>> {
        let json = self.json()?;
        let all = json["findings"].as_array().context("no findings")?;
        let of_level = all.iter().filter(|one| one["level"] == level);
        let text = |one: &Value, key: &str| one[key].as_str().unwrap_or_default().to_owned();
        Ok(of_level.map(|one| format!("{} -> {}", text(one, "cause"), text(one, "remedy"))).collect())
    }
}

/// What `check` runs with.
pub(crate) struct Checked {
    pub(crate) config: PathBuf,
    pub(crate) kubeconfig: PathBuf,
}

impl Checked {
    pub(crate) fn new(suite: &Suite, namespaces: &str, token: &str) -> Result<Self> {
        let tls = format!("  tls: {{caCert: {}}}\n", suite.ca_file().display());
        Self::with(suite, namespaces, token, suite.vault()?.address(), &tls)
    }

    pub(crate) fn with(suite: &Suite, namespaces: &str, token: &str, vault: &str, tls: &str) -> Result<Self> {
        let text = format!(
            "vault:\n  addr: {vault}\n  token: {token}\n{tls}acceptRisks: any-pod-gets-any-approle\n\
             kubernetes:\n  watchNamespace: \"{namespaces}\"\n  \
             serviceNamespace: default\n  service: kubernetes\nraft: {{secrets: [{}]}}\n",
            "0123456789abcdef".repeat(3)
        );
        Ok(Self { config: suite.file("check.yml", text)?, kubeconfig: suite.bed.kubeconfig() })
    }

    /// With a valid token.
    pub(crate) async fn watching(suite: &Suite, namespaces: &str) -> Result<Self> {
        Self::new(suite, namespaces, &suite.token(ControllerPolicy::Full).await?)
    }

    pub(crate) fn add_section(&self, section: &str) -> Result<()> {
        Ok(std::fs::write(&self.config, std::fs::read_to_string(&self.config)? + section)?)
    }

    pub(crate) async fn run(&self) -> Result<Printed> {
        self.run_with(&[]).await
    }

    pub(crate) async fn run_with(&self, flags: &[&str]) -> Result<Printed> {
        let config = format!("--config={}", self.config.display());
        let arguments = ["check", "--output=json", config.as_str()];
        Printed::of(program()?.args(arguments).args(flags).env("KUBECONFIG", &self.kubeconfig).output().await?)
    }
}

/// Exactly one finding of this level has all these words, and each cause is one sentence.
pub(crate) fn found(printed: &Printed, code: i32, level: &str, words: &[&str]) -> Result<()> {
    let json = printed.json()?;
    for finding in json["findings"].as_array().context("no findings")? {
        let cause = finding["cause"].as_str().context("no cause")?;
        let one = !cause.is_empty() && !cause.ends_with('.') && !cause.contains(". ") && !cause.contains('\n');
        ensure!(one, "not one sentence: {cause:?}");
    }

    let findings = printed.findings(level)?;
    let matches_words = findings.iter().any(|finding| words.iter().all(|word| finding.contains(word)));
    ensure!(
        matches_words && printed.code == Some(code),
        "not {code}, {level}, {words:?}: {:?}\n{}",
        printed.code,
        printed.text
    );
    Ok(())
}

/// Waits for an explanation of this kind with these words, then checks all of it.
pub(crate) async fn explained(controller: &Controller, pod: &str, kind: &str, code: i32, words: &[&str]) -> Result<()> {
    let what = format!("{pod}: {kind}");
    let last = RefCell::new(String::new());
    let found = poll_until(&what, LIMIT, || async {
        let arguments = ["explain", "pod", pod, "--output=json"];
        let printed = controller.run(&arguments).await?;
        let json = printed.json()?;
        if json["error"].is_string() {
            // The controller has just started.
            last.replace(printed.text);
            return Ok(None);
        }

        let conclusion = json["conclusion"].as_str().context("no conclusion")?;
        let sentence = conclusion.strip_suffix('.').context("no sentence")?;
        ensure!(!sentence.ends_with('.') && !sentence.contains(". "), "more than a sentence: {conclusion}");

        let is_it = json["kind"] == kind && words.iter().all(|word| conclusion.contains(word));
        *last.borrow_mut() = conclusion.to_owned();
        Ok(is_it.then_some(printed))
    });

    let printed = found.await.with_context(|| format!("{what} {words:?}; last: {}", last.borrow()))?;
    ensure!(printed.code == Some(code), "{pod}: exit code {:?}: {}", printed.code, printed.text);

    let text = controller.run(&["explain", "pod", pod]).await?;
    ensure!(text.text.lines().next().is_some_and(|first| first.contains(pod)), "{}", text.text);
    Ok(())
}
