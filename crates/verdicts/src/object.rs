//! The fields of a pod that matter here. The types have no `Debug`, because a variable may have a password.

use std::collections::BTreeMap;

use serde::Deserialize;

pub(crate) const PREFIX: &str = "pod.boostport.com/vault-";

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct PodObject {
    pub(crate) metadata: Metadata,
    pub(crate) spec: Spec,
    pub(crate) status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) owner_references: Vec<Owner>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Owner {
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) controller: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Spec {
    pub(crate) node_name: String,
    pub(crate) init_containers: Vec<ContainerSpec>,
    pub(crate) containers: Vec<ContainerSpec>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerSpec {
    pub(crate) name: String,
    pub(crate) command: Vec<String>,
    pub(crate) args: Vec<String>,
    pub(crate) env: Vec<Variable>,
    pub(crate) volume_mounts: Vec<Mount>,
    pub(crate) restart_policy: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Variable {
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) value_from: ValueFrom,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ValueFrom {
    pub(crate) file_key_ref: Option<FileKey>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct FileKey {
    pub(crate) path: String,
    pub(crate) key: String,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Mount {
    pub(crate) name: String,
    pub(crate) mount_path: String,
    pub(crate) sub_path: String,
    pub(crate) sub_path_expr: String,
    pub(crate) read_only: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Status {
    init_container_statuses: Vec<ContainerStatus>,
    container_statuses: Vec<ContainerStatus>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerStatus {
    name: String,
    pub(crate) state: ContainerState,
    pub(crate) last_state: ContainerState,
}

#[derive(Clone, Default, Deserialize)]
pub(crate) struct ContainerState {
    pub(crate) waiting: Option<StateDetails>,
    pub(crate) running: Option<StateDetails>,
    pub(crate) terminated: Option<StateDetails>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct StateDetails {
    pub(crate) exit_code: i32,
    pub(crate) reason: String,
    pub(crate) message: String,
    started_at: Option<String>,
    finished_at: Option<String>,
}

impl PodObject {
    /// `name` lacks our prefix. A missing annotation is empty.
    pub(crate) fn option(&self, name: &str) -> &str {
        self.metadata.annotations.get(&format!("{PREFIX}{name}")).map_or("", String::as_str)
    }

    pub(crate) fn has_label(&self) -> bool {
        ["approle", "role"].iter().any(|name| self.metadata.labels.contains_key(&format!("{PREFIX}{name}")))
    }

    pub(crate) fn containers(&self) -> impl Iterator<Item = &ContainerSpec> {
        self.spec.init_containers.iter().chain(&self.spec.containers)
    }

    /// A hand-written pod with the service account login needs no annotation.
    pub(crate) fn our_init_container(&self) -> Option<&ContainerSpec> {
        let names = [self.option("init-container"), self.option("login-container")];
        let all = || self.spec.init_containers.iter();
        let logs_in = |one: &&ContainerSpec| one.variable("VAULT_AUTH_ROLE").is_some() && one.reads_secrets();
        all().find(|container| names.contains(&container.name.as_str())).or_else(|| all().find(logs_in))
    }

    pub(crate) fn our_sidecar(&self) -> Option<&ContainerSpec> {
        self.containers().find(|one| one.words().last().is_some_and(|word| word == "keep") && one.reads_secrets())
    }

    pub(crate) fn status_of(&self, container: &ContainerSpec) -> ContainerStatus {
        let mut all = self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        all.find(|status| status.name == container.name).cloned().unwrap_or_default()
    }
}

impl ContainerSpec {
    pub(crate) fn variable(&self, name: &str) -> Option<&str> {
        self.env.iter().rfind(|variable| variable.name == name).map(|variable| variable.value.as_str())
    }

    pub(crate) fn words(&self) -> impl Iterator<Item = &String> {
        self.command.iter().chain(&self.args)
    }

    pub(crate) fn reads_secrets(&self) -> bool {
        ["SECRET_ENV", "SECRET_FILES", "SECRET_RESOLVE"].iter().any(|name| self.variable(name).is_some())
    }
}

impl StateDetails {
    pub(crate) fn started_millis(&self) -> Option<i64> {
        millis(self.started_at.as_deref()?)
    }

    pub(crate) fn finished_millis(&self) -> Option<i64> {
        millis(self.finished_at.as_deref()?)
    }
}

fn millis(time: &str) -> Option<i64> {
    time.parse().ok().map(jiff::Timestamp::as_millisecond)
}
