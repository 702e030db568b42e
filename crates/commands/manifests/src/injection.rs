//! The admission policies for the label: their files, and the settings that become their first variables.
//!
//! The chart renders the same variables, in the order of their names. A flag must never become CEL code.

use admission_policies::{APPROLE_LOGIN, HELM_OBJECTS, MUTATING_END, MUTATING_START, VALIDATING, WORKLOADS};
use minijinja::{Value, context};

use super::image::Image;
use super::quote::double_quoted;
use super::settings::{NAME, Settings};

/// The chart's default of `injection.resources`.
const RESOURCES: &str = concat!(
    r#"{"limits": dyn({"cpu": dyn("250m"), "memory": dyn("64Mi")}), "#,
    r#""requests": dyn({"cpu": dyn("10m"), "memory": dyn("8Mi")})}"#
);

pub(super) fn mutating(settings: &Settings) -> Value {
    let variables = [
        ("audience", audience(settings)),
        ("caConfigMap", double_quoted(&format!("{NAME}-ca"))),
        ("calls", settings.calls.to_string()),
        ("env", "[]".to_owned()),
        ("image", double_quoted(&Image::Init.reference(&settings.images))),
        ("imagePullPolicy", double_quoted("IfNotPresent")),
        ("imagePullSecrets", "[]".to_owned()),
        ("inPlace", false.to_string()),
        ("resources", RESOURCES.to_owned()),
        ("roleIdConfigMap", double_quoted("kubernetes-vault-role-ids")),
        ("securityContext", "{}".to_owned()),
        ("unresolvedReferences", double_quoted("refuse")),
        ("watched", watched(settings)),
    ];
    spec(&[MUTATING_START, APPROLE_LOGIN, MUTATING_END].concat(), &variables)
}

pub(super) fn validating(settings: &Settings) -> Value {
    let variables = [
        ("audience", audience(settings)),
        ("label", double_quoted("vault-approle")),
        ("marker", double_quoted("vault-init-container")),
        ("watched", watched(settings)),
    ];
    spec(VALIDATING, &variables)
}

/// Only the chart has restarts, and the service account login.
pub(super) fn workloads(settings: &Settings) -> Value {
    let variables = [
        ("ignoresReferences", "false".to_owned()),
        ("loginsOfOthers", "[]".to_owned()),
        ("loginsOff", r#"["vault-role"]"#.to_owned()),
        ("refuses", "true".to_owned()),
        ("restartsFor", "[]".to_owned()),
        ("store", double_quoted("")),
        ("watched", watched(settings)),
    ];
    spec(WORKLOADS, &variables)
}

pub(super) fn helm_objects(settings: &Settings) -> Value {
    spec(HELM_OBJECTS, &[("watched", watched(settings))])
}

/// The parts of a policy's `spec`: the file up to its first variable, the settings, and the rest of the file.
fn spec(file: &str, variables: &[(&str, String)]) -> Value {
    let (head, tail) = file.split_once("\nvariables:\n").expect("each file has variables");
    // The first comment is about the file, and not about the object.
    let head: Vec<&str> = head.lines().skip_while(|line| line.starts_with('#')).collect();
    let variables: Vec<Value> = variables
        .iter()
        .map(|(name, expression)| context! { name => *name, expression => expression.as_str() })
        .collect();

    context! {
        head => Value::from_safe_string(head.join("\n")),
        settings => variables,
        tail => Value::from_safe_string(tail.trim_end().to_owned()),
    }
}

fn audience(settings: &Settings) -> String {
    double_quoted(&format!("kubernetes-vault://{}/{NAME}", settings.namespace))
}

/// Like the controller, it ignores letter case.
fn watched(settings: &Settings) -> String {
    match settings.watch_namespace.strip_prefix('~') {
        Some(pattern) => format!("request.namespace.matches({})", double_quoted(&format!("(?i){pattern}"))),
        None => format!("request.namespace == {}", double_quoted(&settings.watch_namespace)),
    }
}
