//! The dashboard, the alerts and the runbooks match each other and the metrics.

use std::collections::BTreeSet;

use kubernetes_vault::commands::status::WAITS_TOO_LONG;
use metric_catalogue::Kind;
use serde_yaml::Value;

use crate::helpers::{descriptions, path, promtool, read};

const RULES: &str = "charts/kubernetes-vault/monitoring/rules.yaml";
const CASES: &str = "deploy/monitoring/rules-test.yaml";
const WATCHER_RULES: &str = "charts/kubernetes-vault/monitoring/watcher-rules.yaml";
const WATCHER_CASES: &str = "deploy/monitoring/watcher-rules-test.yaml";
const DASHBOARD: &str = "charts/kubernetes-vault/monitoring/dashboard.json";
const RUNBOOKS: &str = "docs/runbooks.md";

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_else(|| panic!("no {key} in {value:?}"))
}

/// The items of a list at the top of each of these files.
fn items(files: [&str; 2], list: &str) -> Vec<Value> {
    let parsed = files.map(|file| serde_yaml::from_str::<Value>(&read(file)).unwrap());
    parsed.iter().flat_map(|file| file[list].as_sequence().unwrap().clone()).collect()
}

/// Those that are alerts.
fn rules() -> Vec<Value> {
    let groups = items([RULES, WATCHER_RULES], "groups");
    let all = groups.iter().flat_map(|group| group["rules"].as_sequence().unwrap().clone());

    all.filter(|rule| rule["record"].is_null()).collect()
}

/// The names in `text` that look like our metrics.
fn names_in(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
    words.filter(|word| word.starts_with("kubernetesvault_") || word.starts_with("process_")).collect()
}

/// The names of all our series.
fn queryable() -> BTreeSet<String> {
    let names = descriptions().into_iter().flat_map(|one| {
        let parts: &[&str] = if one.kind == Kind::Histogram { &["_bucket", "_sum", "_count"] } else { &[""] };
        parts.iter().map(|part| format!("{}{part}", one.name)).collect::<Vec<_>>()
    });
    names.collect()
}

#[test]
fn promtool_accepts_the_rules_and_their_tests() {
    for (command, file) in [("check", RULES), ("test", CASES), ("check", WATCHER_RULES), ("test", WATCHER_CASES)] {
        let file = path(file);
        let arguments = [command, "rules", file.to_str().unwrap()];
        let (content, output) = promtool(&arguments, b"");
        assert!(content, "promtool {arguments:?}:\n{output}");
    }
}

#[test]
fn each_alert_has_a_firing_and_a_silent_test() {
    let (mut fires, mut is_quiet) = (BTreeSet::new(), BTreeSet::new());
    for case in items([CASES, WATCHER_CASES], "tests") {
        for expected in case["alert_rule_test"].as_sequence().unwrap() {
            let firing = !expected["exp_alerts"].as_sequence().unwrap().is_empty();
            let kind = if firing { &mut fires } else { &mut is_quiet };
            kind.insert(text(expected, "alertname").to_owned());
        }
    }

    let alerts: BTreeSet<String> = rules().iter().map(|rule| text(rule, "alert").to_owned()).collect();
    assert_eq!(alerts, fires);
    assert_eq!(alerts, is_quiet);
}

#[test]
fn each_alert_has_a_summary_and_a_runbook() {
    for rule in rules() {
        let alert = text(&rule, "alert");
        let annotations = &rule["annotations"];
        for words in ["summary", "description"] {
            assert!(text(annotations, words).ends_with('.'), "{alert}: {words} is no sentence");
        }

        assert!(
            !text(annotations, "summary").contains("{{"),
            "{alert}: a summary groups alerts, so it is always the same"
        );
        assert_eq!(text(annotations, "runbook_url"), format!("{RUNBOOKS}#{}", alert.to_lowercase()));
        assert!(["critical", "warning", "info"].contains(&text(&rule["labels"], "severity")), "{alert}");
    }
}

#[test]
fn alerts_and_runbook_sections_match() {
    let book = read(RUNBOOKS);
    let sections: Vec<&str> = book.split("\n### ").skip(1).collect();
    let names: Vec<&str> = sections.iter().filter_map(|section| section.lines().next()).collect();
    let rules = rules();
    // The order matches as well, so that both are easy to compare.
    assert_eq!(names, rules.iter().map(|rule| text(rule, "alert")).collect::<Vec<_>>());

    for section in sections {
        assert!(section.matches('.').count() >= 2, "a runbook says what the alert means, and what to do: {section}");
    }
}

#[test]
fn alerts_dashboard_and_docs_use_existing_metrics() {
    let there_are = queryable();
    let descriptions: BTreeSet<String> = descriptions().into_iter().map(|one| one.name).collect();
    let pages = ["docs/bindings.md", "docs/operations.md", "docs/upgrading.md", "docs/watcher.md"];
    for file in [RULES, CASES, WATCHER_RULES, WATCHER_CASES, DASHBOARD, RUNBOOKS].into_iter().chain(pages) {
        let content = read(file);
        let used = names_in(&content);
        let known = |name: &str| there_are.contains(name) || descriptions.contains(name);
        // Prefixes such as `process_*` in prose.
        let unknown: Vec<_> = used.iter().filter(|name| !name.ends_with('_') && !known(name)).collect();
        assert!(unknown.is_empty(), "{file} has {unknown:?}");
    }

    assert!(!names_in(&read(DASHBOARD)).is_empty() && !names_in(&read(RULES)).is_empty());
}

#[test]
fn status_and_alert_use_the_same_waiting_limit() {
    let rules = rules();
    let alert = rules.iter().find(|rule| text(rule, "alert") == "KubernetesVaultPodsWaiting").unwrap();
    let threshold = format!("kubernetesvault_oldest_waiting_pod_seconds) > {}", WAITS_TOO_LONG.as_secs());
    assert!(text(alert, "expr").ends_with(&threshold), "{alert:?}");
}

#[test]
fn each_dashboard_panel_has_a_description() {
    let dashboard: Value = serde_yaml::from_str(&read(DASHBOARD)).unwrap();
    assert!(dashboard["id"].is_null(), "an id belongs to one Grafana");

    let panels = dashboard["panels"].as_sequence().unwrap();
    let shown: Vec<&Value> = panels.iter().filter(|panel| panel["type"] != "row").collect();
    assert!(shown.len() > 10);

    let ids: BTreeSet<u64> = panels.iter().map(|panel| panel["id"].as_u64().unwrap()).collect();
    assert_eq!(ids.len(), panels.len(), "each panel has an id of its own");

    let mut asked = Vec::new();
    for panel in shown {
        let title = text(panel, "title");
        assert!(!text(panel, "description").is_empty(), "{title}");
        assert_eq!(text(&panel["datasource"], "uid"), "${datasource}", "{title}");

        if panel["type"] == "timeseries" {
            // A single incident is one point between gaps, which a line would not show.
            assert_eq!(text(&panel["fieldConfig"]["defaults"]["custom"], "showPoints"), "auto", "{title}");
        }

        for target in panel["targets"].as_sequence().unwrap() {
            let expression = text(target, "expr");
            let narrowed = [r#"job=~"$job",namespace=~"$namespace""#, r#"job=~"$watcher""#]
                .iter()
                .any(|filter| expression.contains(filter));
            assert!(narrowed, "{title} shows all installations: {expression}");
            asked.push(in_an_hour(expression));
        }
    }

    // promtool checks rules but not single expressions.
    let rules =
        asked.iter().enumerate().map(|(n, expr)| serde_json::json!({ "record": format!("panel:{n}"), "expr": expr }));
    let file = serde_json::json!({ "groups": [{ "name": "panels", "rules": rules.collect::<Vec<_>>() }] });
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("rules.yaml");
    std::fs::write(&path, file.to_string()).unwrap();

    let (content, output) = promtool(&["check", "rules", path.to_str().unwrap()], b"");
    assert!(content, "{output}\n{asked:#?}");
}

// One Prometheus may watch several installations, and pods of two clusters may have the same address.
#[test]
fn series_are_joined_within_one_installation() {
    assert_eq!(label_lists(DASHBOARD, "on"), ["namespace, job, instance"]);
    assert_eq!(label_lists(RULES, "on"), ["cluster", "cluster, namespace, job, instance"]);
}

#[test]
fn rules_keep_kubernetes_clusters_apart() {
    for file in [RULES, WATCHER_RULES] {
        for labels in [label_lists(file, "by"), label_lists(file, "on")].concat() {
            assert_eq!(labels.split(", ").next(), Some("cluster"), "{file}: {labels}");
        }
    }
}

/// What follows `by` or `on` in the file's expressions. Each list is there once.
fn label_lists(file: &str, keyword: &str) -> Vec<String> {
    let content = read(file);
    let start = format!(" {keyword} (");
    let lists = content.split(&start).skip(1).map(|rest| rest.split(')').next().unwrap_or_default().to_owned());

    // An alert about all clusters has an empty list.
    Vec::from_iter(BTreeSet::from_iter(lists.filter(|labels| !labels.is_empty())))
}

// Debian's Prometheus is built without Kubernetes discovery; it can check the rest.
const DISCOVERY: &str = "    kubernetes_sd_configs:
      - role: endpointslice
        namespaces: {names: [kubernetes-vault]}
";

#[test]
fn prometheus_accepts_the_documented_configuration() {
    let configuration = read("examples/prometheus.yml");
    assert!(configuration.contains(DISCOVERY), "{configuration}");

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("prometheus.yml");
    std::fs::write(&file, configuration.replace(DISCOVERY, "")).unwrap();

    let (content, output) = promtool(&["check", "config", "--syntax-only", file.to_str().unwrap()], b"");
    assert!(content, "{output}");
}

/// Replaces Grafana's variables.
fn in_an_hour(expression: &str) -> String {
    expression.replace("$__rate_interval", "1m").replace("$__range", "1h")
}
