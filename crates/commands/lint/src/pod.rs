//! A pod, or a pod template.

use std::borrow::Cow;
use std::collections::BTreeSet;

use references::description::{Container, Description, EnvFrom, Item, Key, Variable, VolumeMount, VolumeSource};

use crate::finding::Location;
use crate::message::{self, Message};
use crate::object::{Object, option, our_entry};
use crate::yaml::{Node, Step};

/// The names of the labels, without their prefix.
pub(crate) const LOGINS: [&str; 2] = ["approle", "role"];

pub(crate) const CONTAINER_LISTS: [&str; 2] = ["initContainers", "containers"];

/// The annotations that name our init container in a pod that already has it.
pub(crate) const MARKERS: [&str; 2] = ["init-container", "login-container"];

#[derive(Clone)]
pub(crate) struct Pod<'a> {
    /// From the object to `node`.
    pub(crate) path: Vec<Step<'a>>,
    pub(crate) origin: Origin,
    /// It has `metadata` and `spec`.
    pub(crate) node: &'a Node,
    /// Our init container, if the pod was injected: by hand, or by the policy in a cluster.
    pub(crate) init_container: Option<&'a Node>,
}

/// What makes pods from a template.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    BuiltIn,
    /// A custom resource that works like a Deployment or a Job.
    PlainWorkload,
    /// It may add labels, containers and volumes.
    Operator,
}

/// A container of the application.
#[derive(Clone)]
pub(crate) struct PodContainer<'a> {
    /// `containers` or `initContainers`.
    pub(crate) list: &'static str,
    pub(crate) index: usize,
    pub(crate) name: Cow<'a, str>,
    pub(crate) node: &'a Node,
}

/// A volume with several sources.
pub(crate) struct Projection<'a> {
    pub(crate) name: &'a str,
    /// `None` for a token or the downward API.
    pub(crate) objects: Vec<Option<String>>,
}

impl<'a> Pod<'a> {
    pub(crate) fn new(path: Vec<Step<'a>>, node: &'a Node, origin: Origin) -> Self {
        let is_marked = |container: &&Node| {
            let name = container.text_at(&["name"]);
            name.is_some() && MARKERS.iter().any(|marker| option(node, marker) == name)
        };
        Self { path, origin, node, init_container: node.items_at(&["spec", "initContainers"]).iter().find(is_marked) }
    }

    pub(crate) fn location(&self, object: &Object<'_>) -> Location {
        Location::new(object, self.node, "pod template", 1)
    }

    /// What a template lacks is an error only if no operator can add it.
    pub(crate) fn unless_completed(&self, object: &Object<'_>, error: Message) -> Message {
        if self.origin == Origin::Operator { message::unless_operator_adds(object.kind, error) } else { error }
    }

    pub(crate) fn option(&self, name: &str) -> Option<&'a str> {
        option(self.node, name)
    }

    pub(crate) fn has_label(&self) -> bool {
        LOGINS.iter().any(|login| our_entry(self.node, "labels", login).is_some())
    }

    pub(crate) fn is_for_us(&self) -> bool {
        self.has_label() || self.init_container.is_some()
    }

    /// Returns one of [`LOGINS`], and the role. The annotation overrides the label.
    pub(crate) fn login(&self) -> Option<(&'static str, &'a str)> {
        let role = |login| self.option(login).or_else(|| our_entry(self.node, "labels", login)?.text());
        let of_variable = || Some(("role", self.init_variable("VAULT_AUTH_ROLE")?.text_at(&["value"])?));
        LOGINS.into_iter().find_map(|login| Some((login, role(login)?))).or_else(of_variable)
    }

    pub(crate) fn service_account(&self) -> &'a str {
        let name = |field| self.node.text_at(&["spec", field]).filter(|name| !name.is_empty());
        name("serviceAccountName").or(name("serviceAccount")).unwrap_or("default")
    }

    pub(crate) fn ignores_references(&self) -> bool {
        self.option("unresolved-references") == Some("ignore")
    }

    pub(crate) fn has_keep(&self) -> bool {
        let has_sidecar = self.sidecar().is_some();
        let is_true = |name| self.option(name) == Some("true");
        is_true("keep") || is_true("readiness") || self.option("on-change").is_some() || has_sidecar
    }

    /// Returns our sidecar, if the pod was injected.
    pub(crate) fn sidecar(&self) -> Option<&'a Node> {
        self.all_containers().map(|container| container.node).find(|node| self.is_keep(node))
    }

    pub(crate) fn is_for_windows(&self) -> bool {
        let paths = [["spec", "os", "name"], ["spec", "nodeSelector", "kubernetes.io/os"]];
        paths.iter().any(|path| self.node.text_at(path) == Some("windows"))
    }

    /// The objects of `vault-resolve`. For an injected pod, only its init container's variable counts.
    pub(crate) fn resolved(&self) -> Vec<String> {
        let list = match self.init_container {
            Some(_) => self.init_variable("SECRET_RESOLVE").and_then(|variable| variable.text_at(&["value"])),
            None => self.option("resolve"),
        };
        let names = list.unwrap_or_default().split(|c: char| c == ',' || c.is_whitespace());
        names.filter(|name| !name.is_empty()).map(str::to_ascii_lowercase).collect()
    }

    pub(crate) fn init_variable(&self, name: &str) -> Option<&'a Node> {
        self.init_container?.items_at(&["env"]).iter().find(|variable| variable.text_at(&["name"]) == Some(name))
    }

    /// Whether this node is our init container or our sidecar.
    pub(crate) fn is_ours(&self, node: &Node) -> bool {
        self.init_container.is_some_and(|ours| std::ptr::eq(ours, node)) || self.is_keep(node)
    }

    fn is_keep(&self, node: &Node) -> bool {
        self.init_container.is_some_and(|ours| {
            let last_word = node.items_at(&["command"]).iter().chain(node.items_at(&["args"])).next_back();
            last_word.and_then(Node::text) == Some("keep") && node.text_at(&["image"]) == ours.text_at(&["image"])
        })
    }

    pub(crate) fn containers(&self) -> impl Iterator<Item = PodContainer<'a>> {
        self.all_containers().filter(|container| !self.is_ours(container.node))
    }

    fn all_containers(&self) -> impl Iterator<Item = PodContainer<'a>> {
        CONTAINER_LISTS.into_iter().flat_map(|list| {
            let nodes = self.node.items_at(&["spec", list]);
            nodes.iter().enumerate().map(move |(index, node)| {
                let name = node.text_at(&["name"]).map_or_else(|| default_name(list, index, nodes.len()), Cow::from);
                PodContainer { list, index, name, node }
            })
        })
    }

    /// What the policy would tell the init container. Modes do not matter here.
    pub(crate) fn description(&self) -> Description {
        let mut description = Description::default();
        for volume in self.node.items_at(&["spec", "volumes"]) {
            let name = volume.text_at(&["name"]).unwrap_or_default();
            for source in std::iter::once(volume).chain(volume.items_at(&["projected", "sources"])) {
                description.volume_sources.extend(volume_sources(name, source));
            }
        }

        for container in self.containers() {
            description.mounts.extend(container.node.items_at(&["volumeMounts"]).iter().map(mount));
            description.containers.push(Container {
                name: container.name.to_string(),
                env_from: container.node.items_at(&["envFrom"]).iter().filter_map(env_from).collect(),
                variables: container.node.items_at(&["env"]).iter().map(variable).collect(),
            });
        }

        description
    }

    /// Leaves out the objects that only our own containers mount, such as the controller's CA.
    pub(crate) fn objects_of_application<'d>(&self, description: &'d Description) -> BTreeSet<&'d str> {
        let mounts = self.init_container.into_iter().flat_map(|ours| ours.items_at(&["volumeMounts"]));
        let mut only_ours: BTreeSet<&str> = mounts.filter_map(|mount| mount.text_at(&["name"])).collect();
        description.mounts.iter().for_each(|mount| _ = only_ours.remove(mount.volume.as_str()));

        description.objects_except_in(&only_ours)
    }

    pub(crate) fn projections(&self) -> Vec<Projection<'a>> {
        let projection = |volume: &'a Node| {
            let sources = volume.items_at(&["projected", "sources"]).iter();
            let objects = sources.map(|source| object(source, "secret", "configMap").map(|(name, _)| name)).collect();
            Projection { name: volume.text_at(&["name"]).unwrap_or_default(), objects }
        };
        self.node.items_at(&["spec", "volumes"]).iter().map(projection).collect()
    }
}

/// Knative allows a container without a name, and then chooses this one.
fn default_name(list: &str, index: usize, count: usize) -> Cow<'static, str> {
    let name = if list == "containers" { "user-container" } else { "init-container" };
    if count == 1 { name.into() } else { format!("{name}-{index}").into() }
}

/// The object that one of two fields of `node` names, and that field's value.
fn object<'a>(node: &'a Node, secret_field: &str, config_map_field: &str) -> Option<(String, &'a Node)> {
    [(secret_field, "secret"), (config_map_field, "configmap")].into_iter().find_map(|(field, kind)| {
        let source = node.at(&[field])?;
        let name = source.text_at(&["secretName"]).or(source.text_at(&["name"]))?;
        Some((format!("{kind}/{name}"), source))
    })
}

fn volume_sources(volume: &str, node: &Node) -> Vec<VolumeSource> {
    let Some((object, source)) = object(node, "secret", "configMap") else { return Vec::new() };
    let with = |item| VolumeSource { volume: volume.to_owned(), object: object.clone(), mode: 0, item };
    let item = |item: &Node| Item {
        key: key(&object, item.text_at(&["key"]), source),
        path: clean_path(item.text_at(&["path"])),
    };

    match source.items_at(&["items"]) {
        [] => vec![with(None)],
        items => items.iter().map(|node| with(Some(item(node)))).collect(),
    }
}

fn mount(node: &Node) -> VolumeMount {
    let volume = node.text_at(&["name"]).unwrap_or_default().to_owned();
    VolumeMount { volume, sub_path: clean_path(node.text_at(&["subPath"])) }
}

fn env_from(node: &Node) -> Option<EnvFrom> {
    let (object, _) = object(node, "secretRef", "configMapRef")?;
    Some(EnvFrom { object, prefix: node.text_at(&["prefix"]).unwrap_or_default().to_owned() })
}

fn variable(node: &Node) -> Variable {
    let source = node.at(&["valueFrom"]).and_then(|from| object(from, "secretKeyRef", "configMapKeyRef"));
    Variable {
        name: node.text_at(&["name"]).unwrap_or_default().to_owned(),
        key: source.map(|(object, source)| key(&object, source.text_at(&["key"]), source)),
    }
}

fn key(object: &str, name: Option<&str>, source: &Node) -> Key {
    let name = name.unwrap_or_default().to_owned();
    Key { object: object.to_owned(), name, is_optional: source.is_true_at(&["optional"]) }
}

fn clean_path(path: Option<&str>) -> String {
    references::description::clean_path(path.unwrap_or_default()).unwrap_or_default()
}
