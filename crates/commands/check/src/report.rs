//! The output of `check`: findings by group, as text or JSON.
//!
//! Fields of `check --output json` may be added, but not renamed.

use serde::Serialize;

use config::{ConfigError, Diagnostic};
use diagnostics::check::findings::{Finding, Group, Level, worst};
use diagnostics::check::unbound_pods::UnboundPod;
use util::print::{Color, Paint, View, pretty, wrap};

#[derive(Default)]
pub(crate) struct Checked {
    pub(crate) findings: Vec<Finding>,
    pub(crate) configured: bool,
    /// `None` unless they were asked for and could be listed.
    pub(crate) unbound_pods: Option<Vec<UnboundPod>>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Report<'a> {
    #[serde(rename = "well")]
    passed: bool,
    errors: usize,
    warnings: usize,
    unknown: usize,
    findings: Vec<JsonFinding<'a>>,
    /// Only with `--all-pods`.
    #[serde(skip_serializing_if = "Option::is_none")]
    unbound_pods: Option<Vec<JsonPod<'a>>>,
}

#[derive(Serialize)]
struct JsonFinding<'a> {
    group: &'static str,
    level: &'static str,
    cause: &'a str,
    remedy: Option<&'a str>,
}

/// A pod that no binding matches.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct JsonPod<'a> {
    namespace: &'a str,
    name: &'a str,
    service_account: &'a str,
    app_role: &'a str,
}

/// The problems of a configuration that cannot be used.
pub(crate) fn of_error(error: &ConfigError) -> Vec<Finding> {
    let (problems, warnings) = match error {
        ConfigError::Invalid { problems, warnings } => (problems, warnings),
        ConfigError::Read { path, cause } => {
            let cause = format!("cannot read the configuration file {path}: {cause}");
            return vec![finding(Level::Error, cause).remedy("give its path with --config")];
        }
    };
    let problems = problems.iter().map(|problem| finding(Level::Error, problem.to_string()));
    problems.chain(of_warnings(warnings)).collect()
}

pub(crate) fn of_warnings(warnings: &[Diagnostic]) -> Vec<Finding> {
    warnings.iter().map(|warning| finding(Level::Warning, warning.to_string())).collect()
}

/// No remedy: the messages of the configuration say what is accepted.
fn finding(level: Level, cause: String) -> Finding {
    Finding::new(Group::Configuration, level, cause)
}

/// Ends with a newline.
pub(crate) fn report(checked: &Checked, view: View) -> String {
    let findings = &checked.findings;
    let count = |level: Level| findings.iter().filter(|finding| finding.level == level).count();
    let errors = count(Level::Error);
    let warnings = count(Level::Warning);
    let unknown = count(Level::Unknown);

    let in_order = || Group::ALL.into_iter().flat_map(|group| findings.iter().filter(move |one| one.group == group));
    match view {
        View::Json => pretty(&Report {
            passed: worst(findings) < Level::Unknown,
            errors,
            warnings,
            unknown,
            findings: in_order()
                .map(|finding| JsonFinding {
                    group: finding.group.label(),
                    level: finding.level.label(),
                    cause: &finding.cause,
                    remedy: finding.remedy.as_deref(),
                })
                .collect(),
            unbound_pods: checked.unbound_pods.as_ref().map(|pods| pods.iter().map(json_pod).collect()),
        }),
        View::Text(paint) => {
            let mut text = String::new();
            let mut group = None;
            for finding in in_order() {
                if group.replace(finding.group) != Some(finding.group) {
                    text += &format!("{}{}\n", if text.is_empty() { "" } else { "\n" }, finding.group.title());
                }
                text += &line(finding, paint);
            }

            text += &format!("\n{}, {}", counted(errors, "error"), counted(warnings, "warning"));
            if unknown > 0 {
                text += &format!(", {unknown} unknown");
            }
            text + "\n"
        }
    }
}

fn json_pod(unbound: &UnboundPod) -> JsonPod<'_> {
    JsonPod {
        namespace: &unbound.pod.namespace,
        name: &unbound.pod.name,
        service_account: &unbound.service_account,
        app_role: unbound.role.as_str(),
    }
}

fn line(finding: &Finding, paint: Paint) -> String {
    let color = match finding.level {
        Level::Ok => Color::Green,
        Level::Warning | Level::Unknown => Color::Yellow,
        Level::Error => Color::Red,
    };

    let lead = format!("  {:<9}", finding.level.label());
    let mut text = paint.wrap(color, &lead, &finding.cause);
    if let Some(remedy) = &finding.remedy {
        text += &wrap("           -> ", remedy);
    }

    text
}

fn counted(count: usize, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use config::Config;

    fn findings() -> Vec<Finding> {
        vec![
            Finding::new(Group::Vault, Level::Error, "it is sealed").remedy("unseal it (vault operator unseal)"),
            Finding::ok(Group::Configuration, "/a.yml has no problem"),
            Finding::new(
                Group::Kubernetes,
                Level::Warning,
                "the permission to create events is missing: pods get no Events",
            )
            .remedy("grant it"),
        ]
    }

    fn checked() -> Checked {
        Checked { findings: findings(), ..Checked::default() }
    }

    #[test]
    fn findings_are_grouped_and_have_remedies() {
        let golden = "\
Configuration
  ok       /a.yml has no problem

Kubernetes
  warning  the permission to create events is missing: pods get no Events
           -> grant it

Vault
  error    it is sealed
           -> unseal it (vault operator unseal)

1 error, 1 warning
";
        assert_eq!(report(&checked(), View::Text(Paint::PLAIN)), golden);
    }

    #[test]
    fn json_has_all_findings_in_order() {
        let json: serde_json::Value = serde_json::from_str(&report(&checked(), View::Json)).unwrap();
        assert_eq!((&json["well"], &json["errors"], &json["warnings"]), (&false.into(), &1.into(), &1.into()));
        assert_eq!(json["findings"][2]["group"], "vault");
        assert_eq!(json["findings"][2]["remedy"], "unseal it (vault operator unseal)");
        assert!(json["findings"][0]["remedy"].is_null());

        let passed = report(&Checked { findings: findings().split_off(1), ..Checked::default() }, View::Json);
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&passed).unwrap()["well"],
            true,
            "a warning does not fail"
        );
    }

    #[test]
    fn levels_are_coloured_only_on_a_terminal() {
        let coloured = report(&checked(), View::Text(Paint::choose(true, None)));
        for code in ["32m  ok", "33m  warning", "31m  error"] {
            assert!(coloured.contains(&format!("\u{1b}[{code}")), "{coloured}");
        }
        assert!(!report(&checked(), View::Json).contains('\u{1b}'));
    }

    #[test]
    fn all_configuration_problems_are_reported() {
        let yaml = "vault:\n  addr: ftp://x\n  tokn: a\nkubernetes:\n  service: A_B\n";
        let error = Config::parse(yaml, &|_| None).err().unwrap();
        let found = of_error(&error);
        let has = |level, key: &str| found.iter().any(|one| one.level == level && one.cause.starts_with(key));
        for key in ["vault.addr", "vault.token", "kubernetes.watchNamespace", "kubernetes.service "] {
            assert!(has(Level::Error, key), "{key}: {found:?}");
        }

        assert!(has(Level::Warning, "vault.tokn"), "{found:?}");
    }

    #[test]
    fn unreadable_file_has_a_remedy() {
        let error = Config::load(&config::Source::file("/nowhere/x.yml")).err().unwrap();
        let found = of_error(&error);
        assert!(found[0].cause.contains("/nowhere/x.yml") && found[0].level == Level::Error);
        assert!(found[0].remedy.as_ref().is_some_and(|remedy| remedy.contains("--config")), "{found:?}");
    }
}
