//! What a pod asks of us. The commands `explain` and `secrets` parse pods differently, and share these rules.
//!
//! The types have no `Debug`, because a variable may have a password.

use std::collections::{BTreeMap, BTreeSet};

use crate::summary::Summary;
use crate::variable::is_reference;

/// The start of each of our labels and annotations.
pub const PREFIX: &str = "pod.boostport.com/vault-";

/// The cluster puts these into each namespace.
pub const CA_BUNDLES: [&str; 2] = ["configmap/kube-root-ca.crt", "configmap/openshift-service-ca.crt"];

/// These variables tell our containers which secrets to read.
pub const SECRET_VARIABLES: [&str; 3] = ["SECRET_ENV", "SECRET_FILES", "SECRET_RESOLVE"];

/// The container that writes Kubernetes Secrets has this variable. It is a JSON object, with their names as its keys.
pub const SECRETS_TO_WRITE: &str = "SECRETS_TO_WRITE";

/// The pod of that container has this label, and so have the ConfigMaps that stand for its Secrets.
pub const WRITER_LABEL: &str = "app.kubernetes.io/name=kubernetes-vault-secrets";

/// The keys of this ConfigMap are the names of all Secrets that a writer has had in its namespace. It outlasts them,
/// because a pod keeps its variables after their Secret is deleted.
pub const WRITTEN_SECRETS: &str = "kubernetes-vault-written-secrets";

/// A name has this value there if its Secret outlasts its entry.
pub const KEPT: &str = "kept";

pub struct PodView<'a> {
    pub annotations: &'a BTreeMap<String, String>,
    pub init_containers: Vec<ContainerView<'a>>,
    pub containers: Vec<ContainerView<'a>>,
}

pub struct ContainerView<'a> {
    pub name: &'a str,
    pub image: &'a str,
    pub command: &'a [String],
    pub arguments: &'a [String],
    pub is_native_sidecar: bool,
    pub has_env_from: bool,
    /// The name of each mounted volume, its `subPath` and its `subPathExpr`.
    pub volumes: BTreeSet<[&'a str; 3]>,
    pub variables: Vec<(&'a str, Value<'a>)>,
    pub termination_message: &'a str,
}

#[derive(Clone, Copy)]
pub enum Value<'a> {
    Text(&'a str),
    /// The path of a `fieldRef`.
    Field(&'a str),
    /// It comes from another object or from a file.
    Hidden,
}

/// A variable whose reference reaches the application as text.
pub struct Unreplaced<'a> {
    pub container: &'a str,
    pub name: &'a str,
    pub value: &'a str,
}

impl<'a> PodView<'a> {
    /// `name` lacks our prefix. A missing annotation is empty.
    pub fn option(&self, name: &str) -> &'a str {
        self.annotation(&format!("{PREFIX}{name}"))
    }

    fn annotation(&self, key: &str) -> &'a str {
        self.annotations.get(key).map_or("", String::as_str)
    }

    pub fn our_init_container(&self) -> Option<&ContainerView<'a>> {
        let names = [self.option("init-container"), self.option("login-container")];
        if let Some(named) = self.init_containers.iter().find(|one| names.contains(&one.name)) {
            return Some(named);
        }

        // One that gets only a token counts last, unless the sidecar belongs to it.
        let of_sidecar = self.init_of_sidecar().map(|one| one.name);
        for container in self.init_containers.iter().filter(|one| !one.is_native_sidecar) {
            if Some(container.name) == of_sidecar || container.is_ours() && !container.has_empty_summary() {
                return Some(container);
            }
        }

        self.init_containers.iter().find(|one| one.is_ours())
    }

    /// A restart in place leaves no summary. If `envFrom` hides the variables too, only the sidecar shows our image.
    fn init_of_sidecar(&self) -> Option<&ContainerView<'a>> {
        let position = self.init_containers.iter().position(ContainerView::is_keep_with_env_from)?;
        let sidecar = &self.init_containers[position];

        let ours = self.init_containers[..position].iter().filter(|one| is_same_repository(one.image, sidecar.image));
        ours.min_by_key(|one| sidecar.count_volumes_not_in(one))
    }

    /// Returns the value of a variable, or `None` if the pod does not show it. A missing variable is empty.
    pub fn text_of(&self, container: &ContainerView<'a>, variable: &str) -> Option<&'a str> {
        match container.variable(variable) {
            None => Some(""),
            Some(Value::Text(text)) => Some(text),
            Some(Value::Field(path)) => {
                let key = path.strip_prefix("metadata.annotations['")?.strip_suffix("']")?;
                Some(self.annotation(key))
            }
            Some(Value::Hidden) => None,
        }
    }

    /// Whether our init container may read secrets. Otherwise the pod gets only a token.
    pub fn reads_secrets(&self) -> bool {
        let Some(init) = self.our_init_container() else { return false };
        if SECRET_VARIABLES.iter().any(|name| self.text_of(init, name).is_none_or(has_entry)) {
            return true;
        }

        // `envFrom` may hide those variables. Only a long list is cut.
        match Summary::last_in(init.termination_message) {
            Some(Ok(summary)) => !summary.sources.is_empty(),
            Some(Err(_)) => true,
            None => false,
        }
    }

    /// Whether the user has said that a reference may stay text.
    pub fn allows_references_as_text(&self) -> bool {
        self.option("unresolved-references") == "ignore" || self.option("literal-env") == "true"
    }

    pub fn unreplaced(&self) -> Vec<Unreplaced<'a>> {
        if self.allows_references_as_text() {
            return Vec::new();
        }

        let escaped: BTreeSet<_> = self.option("escaped").lines().filter_map(|line| line.split_once('/')).collect();
        let mut found = Vec::new();

        for container in self.init_containers.iter().chain(&self.containers) {
            for &(name, value) in &container.variables {
                let Value::Text(value) = value else { continue };
                if is_reference(value) && !escaped.contains(&(container.name, name)) {
                    found.push(Unreplaced { container: container.name, name, value });
                }
            }
        }

        found
    }
}

impl<'a> ContainerView<'a> {
    /// The kubelet takes the last definition of a name.
    pub fn variable(&self, name: &str) -> Option<Value<'a>> {
        self.variables.iter().rfind(|(own, _)| *own == name).map(|(_, value)| *value)
    }

    fn has_empty_summary(&self) -> bool {
        Summary::last_in(self.termination_message) == Some(Ok(Summary::default()))
    }

    pub fn has_secret_variable(&self) -> bool {
        SECRET_VARIABLES.iter().any(|name| self.variable(name).is_some())
    }

    /// A hand-written pod with the service account login needs no annotation, and `envFrom` may hide its variables.
    pub fn is_ours(&self) -> bool {
        self.variable("VAULT_AUTH_ROLE").is_some() && self.has_secret_variable()
            || Summary::is_in(self.termination_message)
    }

    /// A pod with several roles has a sidecar for each, with the volumes of its init container.
    pub fn count_volumes_not_in(&self, init: &Self) -> usize {
        self.volumes.difference(&init.volumes).count()
    }

    fn is_keep_with_env_from(&self) -> bool {
        if !self.is_native_sidecar || !self.has_env_from {
            return false;
        }

        match [self.command, self.arguments].concat().as_slice() {
            [word] => word == "keep",
            [program, word] => program.ends_with("kubernetes-vault-init") && word == "keep",
            _ => false,
        }
    }
}

/// Whether two images differ at most in their tags and digests.
pub fn is_same_repository(one: &str, other: &str) -> bool {
    repository(one) == repository(other)
}

fn repository(image: &str) -> &str {
    let name = image.split_once('@').map_or(image, |(name, _)| name);

    match name.rsplit_once(':') {
        // A colon before a slash starts the port of a registry.
        Some((repository, tag)) if !tag.contains('/') => repository,
        _ => name,
    }
}

/// Whether a list of references has more than comments.
pub fn has_entry(text: &str) -> bool {
    crate::line::split(text).map(str::trim).any(|line| !line.is_empty() && !line.starts_with('#'))
}
