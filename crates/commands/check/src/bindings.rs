//! Checks the bindings, and the AppRoles of `--approle`, which need no existing pod.

use std::path::Path;

use crate::Flags;
use crate::report::Checked;
use config::{BindingFiles, Config, WrappingTtl};
use diagnostics::check::findings::{Finding, Group, Level};
use domain::binding::{Field, Judgement, Rules};
use domain::ids::RoleName;
use kubernetes::client::Client;
use kubernetes::namespaces;

/// `check --bindings`: needs no configuration, cluster or Vault.
pub(crate) fn offline(path: &Path, flags: &Flags, namespace: Option<&str>) -> Checked {
    let (rules, mut findings) = load(&BindingFiles { path: path.to_owned(), enforce: true }, &WrappingTtl::default());
    if let Some(rules) = &rules {
        findings.extend(planned_pods(rules, flags, namespace));
    }
    Checked { findings, configured: rules.is_some(), unbound_pods: None }
}

/// `None` if the bindings have an error.
pub(crate) fn configured(config: &Config) -> (Option<Rules>, Vec<Finding>) {
    let files = match config.required_bindings() {
        Ok(files) => files,
        Err(error) => return (None, vec![Finding::new(Group::Configuration, Level::Error, error.to_string())]),
    };
    let Some(files) = files else {
        let text = "there are no bindings: every pod in a served namespace may use any AppRole of the policy";
        let warning = Finding::new(Group::Configuration, Level::Warning, text);
        return (
            Some(config.rules_without_bindings()),
            vec![warning.remedy("set bindings.path, see docs/bindings.md")],
        );
    };
    load(files, &config.vault.wrapping_ttl)
}

/// The messages of the bindings already say what to do.
fn load(files: &BindingFiles, wrapping_ttl: &WrappingTtl) -> (Option<Rules>, Vec<Finding>) {
    let finding = |level, cause: String| Finding::new(Group::Configuration, level, cause);
    let (rules, warnings) = match files.load_with_warnings(wrapping_ttl) {
        Ok(loaded) => loaded,
        Err(error) => return (None, vec![finding(Level::Error, error.to_string())]),
    };

    let count = match rules.is_enforced() {
        true => finding(Level::Ok, format!("bindings: {}", rules.count())),
        false => finding(Level::Warning, format!("bindings: {}, which are not enforced", rules.count()))
            .remedy("remove bindings.enforce once no pod is reported"),
    };

    let warnings = warnings.into_iter().map(|warning| finding(Level::Warning, warning));
    (Some(rules), std::iter::once(count).chain(warnings).collect())
}

/// `rules` with the Namespaces, if they need them.
pub(crate) async fn with_namespaces(kube: &Client, rules: Rules, findings: &mut Vec<Finding>) -> Rules {
    if !rules.needs_namespaces() {
        return rules;
    }

    match namespaces::list(kube).await {
        Ok((all, _)) => rules.with_namespaces(all),
        Err(error) => {
            findings.push(Finding::new(
                Group::Kubernetes,
                Level::Error,
                format!("cannot list the Namespaces: {error}"),
            ));
            rules
        }
    }
}

/// Whether the bindings would let a pod in `namespace` have each AppRole of `--approle`.
pub(crate) fn planned_pods(rules: &Rules, flags: &Flags, namespace: Option<&str>) -> Vec<Finding> {
    if flags.approles.is_empty() || matches!(rules, Rules::Open | Rules::OpenWithoutMirrorPods) {
        return Vec::new();
    }

    let Some(namespace) = namespace else {
        let text = "the AppRoles of --approle were not compared with the bindings";
        return vec![Finding::new(Group::AppRoles, Level::Unknown, text).remedy("add --namespace")];
    };

    let account = flags.service_account.as_deref().unwrap_or("default");
    flags.approles.iter().filter_map(|role| planned_pod(rules, namespace, account, role)).collect()
}

fn planned_pod(rules: &Rules, namespace: &str, account: &str, role: &RoleName) -> Option<Finding> {
    let what = format!("the service account {account} in the namespace {namespace} to have the AppRole {role}");
    let closest = match rules.judge(namespace, account, role) {
        Judgement::Open => return None,
        Judgement::Allowed(binding) => {
            let proof = if binding.authenticated { ", if the pod mounts the identity volume" } else { "" };
            let text = format!("the binding {} ({}) allows {what}{proof}", binding.name, binding.file);
            return Some(Finding::ok(Group::AppRoles, text));
        }
        Judgement::Denied(Some((binding, Field::UnknownNamespace))) => {
            let text = format!("the Namespace decides whether the binding {} allows {what}", binding.name);
            let unknown = Finding::new(Group::AppRoles, Level::Unknown, text);
            return Some(unknown.remedy("create the Namespace, and run check in the controller's pod"));
        }
        Judgement::Denied(closest) => closest,
    };

    let remedy = closest.map_or_else(
        || "add a binding".to_owned(),
        |(binding, field)| {
            format!("add a binding: {} ({}) matches except for {}", binding.name, binding.file, field.label())
        },
    );
    let level = if rules.is_enforced() { Level::Error } else { Level::Warning };
    Some(Finding::new(Group::AppRoles, level, format!("no binding allows {what}")).remedy(remedy))
}
