//! The fields of a pod that matter here. The types have no `Debug`, because a variable may have a password.

use std::collections::{BTreeMap, BTreeSet};

use references::STORE_VARIABLE;
use references::pod::{ContainerView, PREFIX, PodView, SECRET_VARIABLES, Value, is_same_repository};
use serde::Deserialize;

use crate::volume::{Field, Volume};
use crate::workloads::Name;

const BANK_VAULTS_PREFIXES: [&str; 2] = ["vault.security.banzaicloud.io/", "secrets-webhook.security.bank-vaults.io/"];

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
    pub(crate) uid: String,
    pub(crate) resource_version: String,
    pub(crate) creation_timestamp: Option<String>,
    pub(crate) deletion_timestamp: Option<String>,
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
    pub(crate) restart_policy: String,
    pub(crate) init_containers: Vec<ContainerSpec>,
    pub(crate) containers: Vec<ContainerSpec>,
    volumes: Vec<Volume>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerSpec {
    pub(crate) name: String,
    image: String,
    pub(crate) command: Vec<String>,
    pub(crate) args: Vec<String>,
    pub(crate) env: Vec<Variable>,
    pub(crate) env_from: Vec<serde_json::Value>,
    pub(crate) volume_mounts: Vec<Mount>,
    pub(crate) ports: Vec<Port>,
    pub(crate) restart_policy: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Port {
    pub(crate) container_port: u16,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Variable {
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) value_from: Option<ValueFrom>,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ValueFrom {
    pub(crate) file_key_ref: Option<FileKey>,
    field_ref: Option<Field>,
    config_map_key_ref: Option<serde_json::Value>,
    pub(crate) secret_key_ref: Option<serde_json::Value>,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct FileKey {
    pub(crate) volume_name: String,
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
    pub(crate) name: String,
    pub(crate) state: ContainerState,
    pub(crate) last_state: ContainerState,
    pub(crate) restart_count: u32,
    pub(crate) ready: bool,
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

/// What a sidecar does not share with an init container. The first field counts most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Differences {
    volumes: usize,
    has_other_settings: bool,
}

impl PodObject {
    pub fn namespace(&self) -> &str {
        &self.metadata.namespace
    }

    pub fn name(&self) -> &str {
        &self.metadata.name
    }

    pub fn labels(&self) -> &BTreeMap<String, String> {
        &self.metadata.labels
    }

    /// A pod without an owner is its own workload.
    pub fn workload(&self) -> Name {
        crate::pod::workload(self).unwrap_or_else(|| self.own_name())
    }

    pub(crate) fn own_name(&self) -> Name {
        Name { namespace: self.namespace().to_owned(), kind: "Pod".to_owned(), name: self.name().to_owned() }
    }

    /// Returns the Secrets and ConfigMaps of the pod, as `secret/NAME` and `configmap/NAME`.
    pub(crate) fn read_objects(&self) -> BTreeSet<String> {
        let name = |kind, field: Option<&serde_json::Value>| Some(format!("{kind}/{}", field?["name"].as_str()?));
        let mut names = BTreeSet::from_iter(self.spec.volumes.iter().flat_map(Volume::objects));

        for container in self.containers() {
            let keys = container.env.iter().filter_map(|variable| variable.value_from.as_ref());
            let keys = keys.map(|from| (from.secret_key_ref.as_ref(), from.config_map_key_ref.as_ref()));
            let whole = container.env_from.iter().map(|from| (from.get("secretRef"), from.get("configMapRef")));

            names.extend(
                keys.chain(whole).filter_map(|(secret, map)| name("secret", secret).or(name("configmap", map))),
            );
        }

        names
    }

    /// Returns the Secrets and ConfigMaps of the pod in which no init container of ours has looked for references.
    pub fn unchecked_objects(&self) -> BTreeSet<String> {
        let is_exempt = self.has_label() || self.view().allows_references_as_text() || self.is_only_for_bank_vaults();

        if is_exempt { BTreeSet::new() } else { self.read_objects() }
    }

    /// bank-vaults has the same form of references, and resolves them when a container starts.
    pub fn is_only_for_bank_vaults(&self) -> bool {
        let mut has_annotation = false;

        for (key, value) in &self.metadata.annotations {
            let name = BANK_VAULTS_PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix));
            if key.starts_with(PREFIX) || name == Some("mutate") && value == "skip" {
                return false;
            }
            has_annotation |= name.is_some();
        }

        has_annotation && !self.has_label() && self.view().our_init_container().is_none()
    }

    /// Whether a sidecar of ours gets the annotation `vault-refresh` as a file. It may keep only a token.
    pub(crate) fn follows_refresh(&self) -> bool {
        let mut mounts = self.containers().filter(|one| one.runs_keep()).flat_map(|one| &one.volume_mounts);

        mounts.any(|mount| self.spec.volumes.iter().any(|volume| volume.name == mount.name && volume.has_refresh()))
    }

    pub(crate) fn view(&self) -> PodView<'_> {
        PodView {
            annotations: &self.metadata.annotations,
            init_containers: self.spec.init_containers.iter().map(|one| self.container_view(one)).collect(),
            containers: self.spec.containers.iter().map(|one| self.container_view(one)).collect(),
        }
    }

    pub(crate) fn container_view<'a>(&'a self, container: &'a ContainerSpec) -> ContainerView<'a> {
        let end = self.find_status(&container.name).and_then(|status| status.state.terminated.as_ref());

        ContainerView {
            name: &container.name,
            image: &container.image,
            command: &container.command,
            arguments: &container.args,
            is_native_sidecar: container.restart_policy == "Always",
            has_env_from: !container.env_from.is_empty(),
            volumes: container
                .volume_mounts
                .iter()
                .map(|mount| [&mount.name, &mount.sub_path, &mount.sub_path_expr].map(String::as_str))
                .collect(),
            variables: container.env.iter().map(|variable| (variable.name.as_str(), variable.view())).collect(),
            termination_message: end.map_or("", |end| &end.message),
        }
    }

    pub(crate) fn has_label(&self) -> bool {
        ["approle", "role"].iter().any(|name| self.metadata.labels.contains_key(&format!("{PREFIX}{name}")))
    }

    pub(crate) fn containers(&self) -> impl Iterator<Item = &ContainerSpec> {
        self.spec.init_containers.iter().chain(&self.spec.containers)
    }

    pub(crate) fn container(&self, name: &str) -> Option<&ContainerSpec> {
        self.containers().find(|one| one.name == name)
    }

    /// Returns the sidecar that belongs to `init`.
    pub(crate) fn our_sidecar(&self, init: &ContainerSpec) -> Option<&ContainerSpec> {
        let mut found = Vec::new();

        for sidecar in self.all_our_sidecars(init) {
            let own = self.differences(sidecar, init);

            if self.our_other_inits(init).all(|other| self.differences(sidecar, other).volumes >= own.volumes) {
                found.push((own, sidecar));
            }
        }

        found.into_iter().min_by_key(|(differences, _)| *differences).map(|(_, sidecar)| sidecar)
    }

    /// Whether nothing in the spec shows that the sidecar belongs to `init`, and not to another init container.
    pub(crate) fn fits_other_init(&self, sidecar: &ContainerSpec, init: &ContainerSpec) -> bool {
        let own = self.differences(sidecar, init);

        self.our_other_inits(init).any(|other| self.differences(sidecar, other) <= own)
    }

    fn differences(&self, sidecar: &ContainerSpec, init: &ContainerSpec) -> Differences {
        Differences {
            volumes: self.container_view(sidecar).count_volumes_not_in(&self.container_view(init)),
            has_other_settings: !sidecar.has_same_secret_settings(init),
        }
    }

    pub(crate) fn all_our_sidecars(&self, init: &ContainerSpec) -> impl Iterator<Item = &ContainerSpec> {
        // With `envFrom`, the spec does not show the variables.
        self.containers().filter(move |one| {
            one.runs_keep() && (self.container_view(one).has_secret_variable() || one.may_be_like(init))
        })
    }

    pub(crate) fn our_other_inits(&self, init: &ContainerSpec) -> impl Iterator<Item = &ContainerSpec> {
        self.spec.init_containers.iter().filter(move |one| {
            if one.name == init.name || one.runs_keep() {
                return false;
            }

            // After a restart in place, such a container has no summary.
            let looks_like_ours = one.may_be_like(init) && one.words().eq(init.words());
            looks_like_ours || self.container_view(one).is_ours()
        })
    }

    pub(crate) fn status_of(&self, container: &str) -> ContainerStatus {
        self.find_status(container).cloned().unwrap_or_default()
    }

    fn find_status(&self, container: &str) -> Option<&ContainerStatus> {
        let mut all = self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        all.find(|status| status.name == container)
    }
}

impl ContainerSpec {
    pub(crate) fn words(&self) -> impl Iterator<Item = &String> {
        self.command.iter().chain(&self.args)
    }

    /// Returns the `configMapKeyRef` of VAULT_ROLE_ID.
    pub(crate) fn role_id_key(&self) -> Option<&serde_json::Value> {
        let variable = self.env.iter().rfind(|variable| variable.name == "VAULT_ROLE_ID")?;

        variable.value_from.as_ref()?.config_map_key_ref.as_ref()
    }

    pub(crate) fn runs_keep(&self) -> bool {
        self.words().last().is_some_and(|word| word == "keep")
    }

    /// Whether it has the image of our container, and `envFrom` may hide the same kind of settings.
    pub(crate) fn may_be_like(&self, ours: &Self) -> bool {
        !self.env_from.is_empty() && is_same_repository(&self.image, &ours.image)
    }

    /// A container needs no mount to take a variable from a volume.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &String> {
        let of_variables = self.env.iter().filter_map(Variable::file_key).map(|file| &file.volume_name);
        self.volume_mounts.iter().map(|mount| &mount.name).chain(of_variables)
    }

    /// Whether both containers get the same lists of secrets, even if the spec does not show their references.
    pub(crate) fn has_same_secret_settings(&self, other: &Self) -> bool {
        self.env_from == other.env_from && self.secret_settings() == other.secret_settings()
    }

    /// Returns the variables with the lists and the store, and each one that the kubelet puts into them for `$(NAME)`.
    fn secret_settings(&self) -> BTreeMap<&str, &Variable> {
        let mut wanted = BTreeSet::from(SECRET_VARIABLES);
        wanted.insert(STORE_VARIABLE);
        let mut found = BTreeMap::new();

        // A variable can use only earlier ones.
        for variable in self.env.iter().rev() {
            if wanted.remove(variable.name.as_str()) {
                found.entry(variable.name.as_str()).or_insert(variable);
                wanted.extend(variable.value.split("$(").skip(1).filter_map(|rest| rest.split(')').next()));
            }
        }

        found
    }
}

impl Variable {
    pub(crate) fn file_key(&self) -> Option<&FileKey> {
        self.value_from.as_ref()?.file_key_ref.as_ref()
    }

    fn view(&self) -> Value<'_> {
        match &self.value_from {
            None => Value::Text(&self.value),
            Some(ValueFrom { field_ref: Some(field), .. }) => Value::Field(&field.field_path),
            Some(_) => Value::Hidden,
        }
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
