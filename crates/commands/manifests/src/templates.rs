//! Renders the files in `templates/`, which are YAML with [MiniJinja](https://docs.rs/minijinja) tags.
//!
//! `{{ value }}` writes one whole YAML scalar, with quotes if it needs them, so a flag can never become YAML. To join
//! strings, write `{{ "prefix-" ~ value }}`. An undefined variable is an error.

use minijinja::syntax::SyntaxConfig;
use minijinja::{Environment, ErrorKind, Output, State, UndefinedBehavior, Value, context};

use super::error::Error;
use super::image::Image;
use super::injection;
use super::quote::quote;
use super::settings::Settings;

pub(super) const DASHBOARD: &str = include_str!("../../../../charts/kubernetes-vault/monitoring/dashboard.json");
pub(super) const RULES: &str = include_str!("../../../../charts/kubernetes-vault/monitoring/rules.yaml");

macro_rules! embed {
    ($($name:literal,)*) => { &[$(($name, include_str!(concat!("../templates/", $name)))),*] };
}

/// The name and the source of each template.
pub(super) const TEMPLATES: &[(&str, &str)] = embed![
    "base/kustomization.yaml",
    "base/rbac.yaml",
    "base/service.yaml",
    "bindings.yaml",
    "configmap.yaml",
    "deployment.yaml",
    "disruption-budget.yaml",
    "injection.yaml",
    "kustomization.yaml",
    "monitoring-tls/kustomization.yaml",
    "monitoring/dashboard.yaml",
    "monitoring/kustomization.yaml",
    "monitoring/prometheus-rule.yaml",
    "monitoring/service-monitor.yaml",
    "namespace.yaml",
    "network-policy.yaml",
    "priority-class.yaml",
    "rbac.yaml",
    "reference/configmap.yaml",
    "reference/deployment.yaml",
    "reference/kustomization.yaml",
    "reference/rbac.yaml",
    "reference/service.yaml",
    "sample-app/deployment.yaml",
    "sample-app/kustomization.yaml",
    "statefulset.yaml",
    "validation.yaml",
];

/// Renders `template` with the variables of `settings`, and with `more`.
pub(super) fn render(template: &str, settings: &Settings, more: Value) -> Result<String, Error> {
    Ok(environment()?.get_template(template)?.render(context! { ..more, ..variables(settings) })?)
}

fn variables(settings: &Settings) -> Value {
    // The reasons for the thresholds stay in rules.yaml.
    let rules: Vec<&str> =
        RULES.lines().filter(|line| !line.is_empty() && !line.trim_start().starts_with('#')).collect();
    context! {
        profile => settings.profile.name(),
        has_tls => settings.profile.has_tls(),
        namespace => settings.namespace.as_str(),
        watch_namespace => settings.watch_namespace.as_str(),
        single_namespace => settings.single_namespace(),
        vault_addr => settings.vault_addr.as_deref(),
        replicas => settings.replicas,
        config_map => settings.config_map(),
        secret => settings.secret.as_str(),
        tls_secret => settings.tls_secret.as_deref(),
        prometheus_namespace => settings.prometheus_namespace.as_str(),
        bindings => settings.bindings || settings.single_namespace().is_none(),
        has_example_bindings => settings.bindings,
        calls => settings.calls,
        token_review => settings.token_review,
        pki_mount => settings.pki_mount.as_str(),
        mode => settings.mode.name(),
        controller_namespace => settings.controller_namespace.as_deref(),
        controller_image => Image::Controller.reference(&settings.images),
        init_image => Image::Init.reference(&settings.images),
        sample_app_image => Image::SampleApp.reference(&settings.images),
        injection_api_version => settings.policies.api_version(),
        mutating => injection::mutating(settings),
        validating => injection::validating(settings),
        workloads => injection::workloads(settings),
        helm_objects => injection::helm_objects(settings),
        // Safe strings are not quoted: never use one for a flag.
        rules_yaml => Value::from_safe_string(rules.join("\n")),
        dashboard_json => Value::from_safe_string(DASHBOARD.to_owned()),
    }
}

pub(super) fn environment() -> Result<Environment<'static>, minijinja::Error> {
    // Without the built-in filters: they would make the program larger, and `safe` would turn quoting off.
    let mut environment = Environment::empty();
    environment.add_filter("indent", minijinja::filters::indent);
    environment
        .set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true).build()?);

    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_formatter(write_scalar);
    environment.set_loader(|name| {
        Ok(TEMPLATES.iter().find(|(known, _)| *known == name).map(|(_, source)| (*source).to_owned()))
    });
    Ok(environment)
}

fn write_scalar(out: &mut Output<'_>, _: &mut State<'_, '_>, value: &Value) -> Result<(), minijinja::Error> {
    match value.as_str() {
        Some(text) if value.is_safe() => Ok(out.write_str(text)?),
        Some(text) => Ok(out.write_str(&quote(text))?),
        None if value.is_integer() => Ok(write!(out, "{value}")?),
        None => Err(minijinja::Error::new(ErrorKind::InvalidOperation, "only strings and integers can be written")),
    }
}
