//! The ConfigMap with the bindings, for `--bindings`, and its mount.
//!
//! The example must be valid: the controller does not start without a binding.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ConfigMap, ConfigMapVolumeSource, Volume, VolumeMount};
use serde::Serialize;

use super::builders::named;
use super::case::Case;
use super::document::Document;
use super::settings::Settings;

const VOLUME: &str = "bindings";
/// A folder of its own, because the kubelet never updates a `subPath` mount.
const PATH: &str = "/etc/kubernetes-vault/bindings";

const OWN: &str = "\
bindings:
  # Each namespace may have the AppRole with its name, and those that begin with its name and a dot.
  - name: own-approles
    approles: [\"{namespace}\", \"{namespace}.*\"]
    namespaces: [\"*\"]
";

/// The binding of the sample application.
const SAMPLE: &str = "  - name: sample-app
    approles: [sample-app]
    namespaces: [default]
    authenticated: true
";

/// The section `bindings` of the configuration.
#[derive(Serialize)]
pub(super) struct Section {
    path: &'static str,
    enforce: bool,
}

/// Not enforced: the operator first fills in the ConfigMap.
pub(super) fn section(settings: &Settings) -> Option<Section> {
    settings.bindings.then_some(Section { path: PATH, enforce: false })
}

pub(super) fn config_map(settings: &Settings) -> Option<Document> {
    let mut example = OWN.to_owned();
    if matches!(settings.case, Case::QuickStart | Case::Replicated) {
        example += SAMPLE;
    }
    let map = ConfigMap {
        metadata: named(&settings.namespace, &name(settings)),
        data: Some(BTreeMap::from([("teams.yaml".to_owned(), example)])),
        ..ConfigMap::default()
    };
    let head = "Which pods may have which AppRoles: docs/bindings.md. Replace the example, and add a key for each team \
                if you like. Anyone who may change this ConfigMap can give every AppRole to every pod.";
    settings.bindings.then(|| Document::new("bindings.yaml", &map).head(head))
}

pub(super) fn volume(settings: &Settings) -> Option<Volume> {
    let source = ConfigMapVolumeSource { name: name(settings), ..ConfigMapVolumeSource::default() };
    let volume = Volume { name: VOLUME.to_owned(), config_map: Some(source), ..Volume::default() };
    settings.bindings.then_some(volume)
}

pub(super) fn mount(settings: &Settings) -> Option<VolumeMount> {
    let (name, mount_path) = (VOLUME.to_owned(), PATH.to_owned());
    let mount = VolumeMount { name, mount_path, read_only: Some(true), ..VolumeMount::default() };
    settings.bindings.then_some(mount)
}

fn name(settings: &Settings) -> String {
    format!("{}-bindings", settings.config_map())
}
