//! The controller's ServiceAccount, Roles and bindings.
//!
//! The rules are generated from [`domain::permissions`], which `check` uses as well, so that the controller gets exactly the
//! rights that it uses.

use k8s_openapi::api::core::v1::ServiceAccount;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef, Subject};

use super::builders::{cluster_wide, named, words};
use super::document::Document;
use super::settings::{NAME, Settings, Watch};
use domain::permissions::{Purpose, Use, ca_uses, uses};

const FILE: &str = "rbac.yaml";
const API_GROUP: &str = "rbac.authorization.k8s.io";
/// The Role for pods may be in the same namespace, so this one needs another name.
const PEERS: &str = "kubernetes-vault-peers";

/// The ServiceAccount and its rights in the controller's own namespace: the same in each installation.
pub(super) fn base(namespace: &str) -> [Document; 3] {
    let account = ServiceAccount { metadata: named(namespace, NAME), ..ServiceAccount::default() };
    let rights = rights(namespace, None, is_for_peers);
    let role = Role { metadata: named(namespace, PEERS), rules: Some(rules(&rights)) };
    [
        Document::new(FILE, &account).head(
            "What the controller may do in its own namespace. It may not read a Secret anywhere, and may not change \
             pods.",
        ),
        with_comments(Document::new(FILE, &role), &rights).head(
            "To find its peers, and to see whether one that does not answer is running at all. With `endpoints: get` \
             alone it polls Endpoints instead, and waits for peers that are down; its log says so once.",
        ),
        Document::new(FILE, &role_binding(namespace, PEERS, namespace)),
    ]
}

/// The rights in the namespaces of the pods.
pub(super) fn pods(settings: &Settings) -> [Document; 2] {
    let rights = rights(&settings.namespace, settings.watch.one(), |purpose| !is_for_peers(purpose));
    let rules = Some(rules(&rights));
    match &settings.watch {
        Watch::One(namespace) => {
            let role = Role { metadata: named(namespace, NAME), rules };
            let binding = role_binding(namespace, NAME, &settings.namespace);
            [
                with_comments(Document::new(FILE, &role), &rights).head(
                    "A Role, since one namespace is watched: the controller has no rights outside it and its own \
                     namespace.",
                ),
                Document::new(FILE, &binding),
            ]
        }
        Watch::Matching(_) => {
            // Each installation in a cluster needs its own ClusterRole.
            let name = format!("{NAME}-{}", settings.namespace);
            let role = ClusterRole { metadata: cluster_wide(&name), rules, ..ClusterRole::default() };
            let binding = cluster_role_binding(&name, &settings.namespace);
            [
                with_comments(Document::new(FILE, &role), &rights).head(
                    "A ClusterRole, since namespaces are matched by a regular expression, and Kubernetes cannot grant \
                     rights that way. If one namespace is enough, --watch-namespace with its name makes this a Role.",
                ),
                Document::new(FILE, &binding),
            ]
        }
    }
}

/// A role of its own, so that an installation for one namespace gains no other permission in the cluster.
pub(super) fn token_review(settings: &Settings) -> [Document; 2] {
    let name = format!("{NAME}-{}:token-review", settings.namespace);
    let rule = PolicyRule {
        api_groups: words(&["authentication.k8s.io"]),
        resources: words(&["tokenreviews"]),
        verbs: vec!["create".to_owned()],
        ..PolicyRule::default()
    };
    let role = ClusterRole { metadata: cluster_wide(&name), rules: Some(vec![rule]), ..ClusterRole::default() };
    [
        Document::new(FILE, &role).head("To verify the tokens of pods that the cluster's published keys cannot."),
        Document::new(FILE, &cluster_role_binding(&name, &settings.namespace)),
    ]
}

fn is_for_peers(purpose: Purpose) -> bool {
    match purpose {
        Purpose::Pods | Purpose::Events | Purpose::Ca | Purpose::Namespaces => false,
        Purpose::Slices | Purpose::Endpoints | Purpose::PeerPods => true,
    }
}

fn rights(own: &str, watched: Option<&str>, wanted: impl Fn(Purpose) -> bool) -> Vec<Use> {
    uses(watched, Some((own, NAME)))
        .into_iter()
        .chain(ca_uses(watched, NAME))
        .filter(|used| wanted(used.purpose))
        .collect()
}

fn purposes(rights: &[Use]) -> Vec<Purpose> {
    let mut purposes: Vec<Purpose> = rights.iter().map(|used| used.purpose).collect();
    purposes.dedup();
    purposes
}

fn rules(rights: &[Use]) -> Vec<PolicyRule> {
    let rule = |purpose: Purpose| {
        let of_it: Vec<&Use> = rights.iter().filter(|used| used.purpose == purpose).collect();
        let first = of_it.first().map(|used| &used.permission);
        PolicyRule {
            api_groups: first.map(|right| vec![right.group.to_owned()]),
            resources: first.map(|right| vec![right.resource.to_owned()]),
            resource_names: first.and_then(|right| right.name.clone()).map(|name| vec![name]),
            verbs: of_it.iter().map(|used| used.permission.verb.to_owned()).collect(),
            non_resource_urls: None,
        }
    };
    purposes(rights).into_iter().map(rule).collect()
}

fn with_comments(document: Document, rights: &[Use]) -> Document {
    let why = |purpose| match purpose {
        Purpose::Pods => "To see which init containers wait.",
        Purpose::Events => {
            "To report on the pod what happened. Without this right, the controller logs that once and continues."
        }
        Purpose::Ca => "Only this ConfigMap, with which pods verify the controller.",
        Purpose::Namespaces => "For bindings that depend on Namespaces.",
        Purpose::Slices => "Kubernetes generates their names, so resourceNames cannot narrow this.",
        Purpose::Endpoints => "Only those of its own service: for the gauge of discovered nodes, and as a fallback.",
        Purpose::PeerPods => "So that it does not wait for a peer whose container is not running.",
    };
    let indexed = purposes(rights).into_iter().enumerate();
    indexed.fold(document, |document, (index, purpose)| document.note(format!("/rules/{index}"), why(purpose)))
}

fn role_binding(namespace: &str, role: &str, of: &str) -> RoleBinding {
    RoleBinding {
        metadata: named(namespace, role),
        role_ref: role_ref("Role", role),
        subjects: Some(vec![subject(of)]),
    }
}

fn cluster_role_binding(role: &str, of: &str) -> ClusterRoleBinding {
    ClusterRoleBinding {
        metadata: cluster_wide(role),
        role_ref: role_ref("ClusterRole", role),
        subjects: Some(vec![subject(of)]),
    }
}

fn role_ref(kind: &str, name: &str) -> RoleRef {
    RoleRef { api_group: API_GROUP.to_owned(), kind: kind.to_owned(), name: name.to_owned() }
}

fn subject(namespace: &str) -> Subject {
    Subject {
        kind: "ServiceAccount".to_owned(),
        name: NAME.to_owned(),
        namespace: Some(namespace.to_owned()),
        ..Subject::default()
    }
}
