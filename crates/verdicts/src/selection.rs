//! Decides whether a pod's reference names the secret that the user has asked about.
//!
//! The user's path is relative to the user's Vault namespace, and a reference to that of its pod. The spec of a pod with
//! an AppRole does not show that namespace.

use references::{Source, encode};

/// Both parts are percent-encoded. Each namespace in this module is empty, or ends with a slash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretPath {
    pub namespace: String,
    /// With a slash at its end, it stands for all secrets below it.
    pub path: String,
}

#[derive(Default)]
pub struct Selection {
    wanted: Option<SecretPath>,
    user_namespace: String,
    /// A proof also needs each pod that may have logged in to the namespace of `wanted`.
    is_for_proof: bool,
}

impl Selection {
    pub fn new(wanted: Option<SecretPath>, user_namespace: &str, is_for_proof: bool) -> Self {
        Self { wanted, user_namespace: normalized(user_namespace), is_for_proof }
    }

    pub fn includes_all(&self) -> bool {
        self.wanted.is_none()
    }

    /// `pod_namespace` is the pod's VAULT_NAMESPACE. It is empty if the spec does not show one.
    pub fn includes(&self, source: &Source, pod_namespace: &str) -> bool {
        self.includes_path(&path_of(source), pod_namespace)
    }

    pub(crate) fn includes_path(&self, path: &str, pod_namespace: &str) -> bool {
        let Some(wanted) = &self.wanted else { return true };
        let namespace = format!("{}{}", self.user_namespace, wanted.namespace);
        let from_root = format!("{namespace}{}", wanted.path);

        // A reference that has stayed text still has its `~`, which may stand for any mount.
        if let Some(name) = path.strip_prefix("~/") {
            let mut mounts = from_root.match_indices('/').map(|(end, _)| &from_root[..end]);
            return mounts.any(|mount| is_path_at(&format!("{mount}/{name}"), &from_root));
        }

        let deepest = if self.is_for_proof { &namespace } else { &self.user_namespace };
        let mut logins = possible_logins(pod_namespace, deepest);
        logins.push(self.user_namespace.clone());

        logins.iter().any(|login| is_path_at(&format!("{login}{path}"), &from_root))
    }

    /// Returns the source as the user must ask for it. A pod of a parent namespace also names the user's namespace.
    pub fn for_user(&self, source: &Source, pod_namespace: &str) -> Source {
        for login in possible_logins(pod_namespace, &self.user_namespace) {
            if let Some(between) = self.user_namespace.strip_prefix(&login)
                && let Some(relative) = source.relative_to(between)
            {
                return relative;
            }
        }

        source.clone()
    }
}

/// Returns the path with its namespace, as a verdict has it.
pub fn path_of(source: &Source) -> String {
    format!("{}{}", source.namespace(), encode(&source.path))
}

fn normalized(namespace: &str) -> String {
    match namespace.trim_matches('/') {
        "" | "root" => String::new(),
        name => format!("{}/", encode(name)),
    }
}

/// Returns the namespaces to which the pod may have logged in: its own, or else each from the root to `deepest`.
fn possible_logins(pod_namespace: &str, deepest: &str) -> Vec<String> {
    let mut logins = vec![normalized(pod_namespace)];

    if pod_namespace.is_empty() {
        logins.extend(deepest.match_indices('/').map(|(end, _)| deepest[..=end].to_owned()));
    }

    logins
}

fn is_path_at(path: &str, wanted: &str) -> bool {
    let is_directory = wanted.ends_with('/');
    let wanted = forms(wanted);

    forms(path).iter().any(|own| wanted.iter().any(|other| own == other || is_directory && own.starts_with(other)))
}

/// A path may have the `data/` of KV version 2, whose place only Vault knows.
fn forms(path: &str) -> Vec<String> {
    let whole = format!("{}/", path.trim_end_matches('/'));
    let mut forms = Vec::new();

    for (start, found) in whole.match_indices("/data/") {
        forms.push(format!("{}/{}", &whole[..start], &whole[start + found.len()..]));
    }

    forms.push(whole);
    forms
}
