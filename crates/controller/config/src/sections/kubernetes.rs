//! The section `kubernetes`.

use std::collections::BTreeMap;

use crate::values::names::{LABEL_ACCEPTED, is_dns_label, is_label_key, is_label_value};
use crate::values::namespace::WatchNamespace;
use crate::yaml::section::{Context, Section};

const LABEL_PART_ACCEPTED: &str =
    "at most 63 letters, digits, '-', '_' and '.', starting and ending with a letter or digit";

/// The namespaces to watch, and the controller's own service.
#[derive(Clone, Debug)]
pub struct Kubernetes {
    /// `kubernetes.watchNamespace` (required): a namespace, or `~` and a regular expression that is found anywhere
    /// in a namespace's name. Case does not matter in either.
    pub watch_namespace: WatchNamespace,
    /// `kubernetes.serviceNamespace` (required): the namespace of the controller's service.
    pub service_namespace: String,
    /// `kubernetes.service` (required): the name of the controller's headless service.
    pub service: String,
    /// `kubernetes.caConfigMapLabels`: more labels for the ConfigMaps with the controller's CA.
    pub ca_config_map_labels: BTreeMap<String, String>,
    /// `kubernetes.ignoreMissingLabel`: an unlabelled pod with a reference gets no Event.
    pub ignore_missing_label: bool,
}

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Option<Kubernetes> {
    let watch_namespace = watch_namespace(section, cx);
    let service_namespace = label(section, "serviceNamespace", "the namespace of the controller's service", cx);
    let service = label(section, "service", "the name of the controller's service", cx);
    let ca_config_map_labels = labels(section, "caConfigMapLabels", cx);
    let ignore_missing_label = section.flag("ignoreMissingLabel", cx);

    Some(Kubernetes {
        watch_namespace: watch_namespace?,
        service_namespace: service_namespace?,
        service: service?,
        ca_config_map_labels,
        ignore_missing_label,
    })
}

/// A list of `key=value`, not a mapping: the keys of this file ignore case and are split at dots.
fn labels(section: &Section<'_>, name: &str, cx: &mut Context<'_>) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    for item in section.list(name, cx).map_or_default(|list| list.value) {
        let problem = match item.value.split_once('=') {
            None => "must be a label in the form key=value, such as example.com/team=platform".to_owned(),
            Some((key, _)) if !is_label_key(key) => {
                format!("has an invalid label key: use an optional DNS name and '/', then {LABEL_PART_ACCEPTED}")
            }
            Some((_, value)) if !is_label_value(value) => {
                format!("has an invalid label value: leave it empty, or use {LABEL_PART_ACCEPTED}")
            }
            Some((key, _)) if labels.contains_key(key) => "sets a label twice: keep one".to_owned(),
            Some((key, value)) => {
                labels.insert(key.to_owned(), value.to_owned());
                continue;
            }
        };
        cx.problem(&item.location, problem);
    }

    labels
}

fn watch_namespace(section: &Section<'_>, cx: &mut Context<'_>) -> Option<WatchNamespace> {
    let Some(setting) = section.text("watchNamespace", cx) else {
        let location = section.location("watchNamespace");
        cx.problem(
            &location,
            "is required: a namespace, or \"~\" and a regular expression (in quotes: a bare ~ is YAML's null)",
        );
        return None;
    };
    WatchNamespace::parse(&setting.value).map_err(|error| cx.problem(&setting.location, error.to_string())).ok()
}

fn label(section: &Section<'_>, name: &str, what: &str, cx: &mut Context<'_>) -> Option<String> {
    let Some(setting) = section.text(name, cx) else {
        cx.problem(&section.location(name), format!("is required: {what}"));
        return None;
    };
    if !is_dns_label(&setting.value) {
        cx.problem(&setting.location, format!("must be {what} ({LABEL_ACCEPTED})"));
        return None;
    }

    Some(setting.value)
}
