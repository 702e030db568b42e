//! The Kubernetes objects in the inputs. The items of a `List` count as objects.

use serde::Serialize;

use crate::error::{InputError, Problem};
use crate::yaml::{self, Budget, Document, Input, Node};

/// Of our labels and annotations.
pub(crate) const PREFIX: &str = "pod.boostport.com/vault-";

/// Without this annotation, the API server refuses a Secret or ConfigMap from Helm that has a reference.
pub(crate) const MARK: (&str, &str) = ("references", "allowed");

/// Of a name or a key in a finding. Kubernetes allows 253.
const NAME_BYTES_MAX: usize = 500;

/// The parsed inputs.
pub(crate) struct Manifests {
    /// For each input.
    pub(crate) documents: Vec<Vec<Document>>,
    pub(crate) used: Budget,
}

pub(crate) struct Object<'a> {
    pub(crate) node: &'a Node,
    pub(crate) api_version: &'a str,
    /// Empty for the core group.
    pub(crate) group: &'a str,
    pub(crate) kind: &'a str,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) name: &'a str,
    /// The indexes of its input, and of its document there.
    pub(crate) place: (usize, usize),
    pub(crate) document: &'a Document,
}

/// An object in a finding.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct ObjectName {
    pub kind: String,
    pub namespace: Option<String>,
    pub name: String,
}

impl Manifests {
    pub(crate) fn parse(inputs: &[Input], mut used: Budget) -> Result<Self, InputError> {
        let documents = inputs.iter().map(|input| yaml::parse(input, &mut used)).collect::<Result<_, _>>()?;
        Ok(Self { documents, used })
    }

    /// `text` is that document after an edit.
    pub(crate) fn replace(&mut self, (input, index): (usize, usize), text: &Input) -> Result<(), InputError> {
        let old = &mut self.documents[input][index];
        self.used = self.used.without(old.size);
        // A `List` may be the whole input, and two trees of it would double the memory.
        old.root = Node::from(&serde_json::Value::Null);

        let new = yaml::parse(text, &mut self.used)?.pop().ok_or_else(|| text.error_at(0, Problem::NoObject))?;
        *old = Document { range: 0..text.text.len(), ..new };
        Ok(())
    }

    /// `namespace`: that of the objects which name none.
    pub(crate) fn objects<'b>(&'b self, namespace: Option<&'b str>) -> Result<Vec<Object<'b>>, InputError> {
        let mut objects = Vec::new();
        for (input, documents) in self.documents.iter().enumerate() {
            for (index, document) in documents.iter().enumerate() {
                let root = Object {
                    node: &document.root,
                    api_version: "v1",
                    group: "",
                    kind: "",
                    namespace,
                    name: "",
                    place: (input, index),
                    document,
                };
                root.add(&document.root, &mut objects)
                    .map_err(|offset| document.input.error_at(offset, Problem::NoObject))?;
            }
        }

        Ok(objects)
    }
}

impl<'a> Object<'a> {
    /// Adds `node`, or its items. `self` has what it inherits from its list. The error is the offset of what is no object.
    fn add(&self, node: &'a Node, objects: &mut Vec<Self>) -> Result<(), usize> {
        if let yaml::Value::List(items, _) = &node.value {
            return items.iter().try_for_each(|item| self.add(item, objects));
        }

        let api_version = node.text_at(&["apiVersion"]).unwrap_or(self.api_version);
        let object = Self {
            node,
            api_version,
            group: api_version.rsplit_once('/').map_or("", |(group, _)| group),
            kind: node.text_at(&["kind"]).unwrap_or(self.kind),
            namespace: node.text_at(&["metadata", "namespace"]).filter(|name| !name.is_empty()).or(self.namespace),
            name: ["name", "generateName"].iter().find_map(|key| node.text_at(&["metadata", key])).unwrap_or_default(),
            ..*self
        };

        if object.kind.is_empty() {
            return Err(node.span.start);
        }

        match object.kind.strip_suffix("List").filter(|_| node.pair("items").is_some()) {
            // The items of a `PodList` name no kind.
            Some(kind) => {
                let list = Self { kind, ..object };
                node.items_at(&["items"]).iter().try_for_each(|item| list.add(item, objects))
            }
            None => {
                objects.push(object);
                Ok(())
            }
        }
    }

    pub(crate) fn full_name(&self) -> ObjectName {
        ObjectName {
            kind: self.kind.to_owned(),
            namespace: self.namespace.map(str::to_owned),
            name: self.name.to_owned(),
        }
    }

    /// Helm names the template in an annotation for a post-renderer, and otherwise in a comment.
    pub(crate) fn template(&self) -> Option<&'a str> {
        let annotation = self.node.text_at(&["metadata", "annotations", "postrenderer.helm.sh/postrender-filename"]);
        annotation.or(self.document.template.as_deref())
    }

    pub(crate) fn ignores_references(&self) -> bool {
        option(self.node, "unresolved-references") == Some("ignore")
    }

    pub(crate) fn has_mark(&self) -> bool {
        option(self.node, MARK.0) == Some(MARK.1)
    }

    /// By the rules of the policy `injection/helm-objects.yaml`.
    pub(crate) fn is_from_chart(&self) -> bool {
        let has = |field, name| self.node.at(&["metadata", field, name]).is_some();
        let is_of_helm = self.node.text_at(&["metadata", "labels", "app.kubernetes.io/managed-by"]) == Some("Helm");
        let is_tracked = has("annotations", "helm.sh/hook") || has("annotations", "argocd.argoproj.io/tracking-id");

        (is_of_helm || has("labels", "helm.sh/chart") || is_tracked) && !self.has_owner()
    }

    pub(crate) fn has_owner(&self) -> bool {
        !self.node.items_at(&["metadata", "ownerReferences"]).is_empty()
    }

    /// The kubelet reads such a Secret before any container starts.
    pub(crate) fn is_pull_secret(&self) -> bool {
        self.kind == "Secret"
            && self.node.text_at(&["type"]).is_some_and(|name| name.starts_with("kubernetes.io/docker"))
    }

    /// These kinds only describe references, or repeat those of another object.
    pub(crate) fn passes_nothing_on(&self) -> bool {
        matches!(
            (self.group, self.kind),
            ("" | "events.k8s.io", "Event") | ("apps", "ControllerRevision") | ("apiextensions.k8s.io", _)
        ) || self.group == "admissionregistration.k8s.io"
    }
}

impl std::fmt::Display for ObjectName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.kind, self.name),
            None => write!(f, "{} {}", self.kind, self.name),
        }
    }
}

/// Our annotation of an object or a pod template. `name` lacks the prefix.
pub(crate) fn option<'a>(node: &'a Node, name: &str) -> Option<&'a str> {
    our_entry(node, "annotations", name)?.text()
}

/// bank-vaults has the same form of references.
pub(crate) fn has_bank_vaults_annotation(node: &Node) -> bool {
    let mut annotations = node.at(&["metadata", "annotations"]).into_iter().flat_map(Node::entries);

    annotations.any(|(key, _)| key.starts_with("vault.security.banzaicloud.io/") || key.contains(".bank-vaults.io/"))
}

/// `field` is `labels` or `annotations`.
pub(crate) fn our_entry<'a>(node: &'a Node, field: &str, name: &str) -> Option<&'a Node> {
    let entries = node.at(&["metadata", field])?.entries();
    entries.filter(|(key, _)| key.strip_prefix(PREFIX) == Some(name)).last().map(|(_, value)| value)
}

pub(crate) fn shortened(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}
