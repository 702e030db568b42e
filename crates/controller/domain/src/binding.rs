//! Bindings: which pods may have which AppRoles.

mod pattern;

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

pub use self::pattern::{Pattern, PatternError, RolePattern};
use super::ids::RoleName;
use super::pod::{Decision, Pod, PodError, decide};
use super::secret_id_limits::{RequestedLimits, SecretIdLimits};

/// Most bindings in force at once. A ConfigMap of 1 MiB holds about as many.
pub const MAX_BINDINGS: usize = 4096;

/// On a Namespace: the AppRoles that `{annotation}` stands for, separated by commas.
pub const ROLES_ANNOTATION: &str = "namespace.boostport.com/vault-approles";

/// The Namespaces by name. A persistent map, so that the change of one does not copy all.
pub type Namespaces = rpds::RedBlackTreeMapSync<String, Namespace>;

/// What bindings can ask of a Namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Namespace {
    pub labels: BTreeMap<String, String>,
    /// The value of [`ROLES_ANNOTATION`].
    pub roles: String,
}

/// The rules in force.
#[derive(Clone, Debug, Default)]
pub enum Rules {
    /// No bindings are configured: every pod may have every AppRole.
    #[default]
    Open,
    /// The same, except for mirror pods, which any node can create in any namespace.
    OpenWithoutMirrorPods,
    /// Bindings are reported and not enforced.
    Tried(Bindings),
    /// Only pods that a binding matches get a `secret_id`.
    Enforced(Bindings),
}

/// Bindings in their order. The first one that matches decides.
#[derive(Clone, Debug, Default)]
pub struct Bindings {
    all: Arc<[Binding]>,
    /// Bindings by each AppRole that they name in full, so that thousands of them cost a pod nothing.
    by_role: Arc<HashMap<String, Vec<usize>>>,
    /// Other bindings, by namespace, if they name each namespace in full.
    by_namespace: Arc<HashMap<String, Vec<usize>>>,
    /// Bindings with patterns for both.
    patterns: Arc<[usize]>,
    namespaces: Namespaces,
}

/// One binding. It matches a pod if all of its fields do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Binding {
    pub name: Arc<str>,
    pub file: Arc<str>,
    pub roles: Vec<RolePattern>,
    pub namespaces: Vec<Pattern>,
    /// Empty: any service account.
    pub service_accounts: Vec<Pattern>,
    /// The Namespace needs all of these labels.
    pub namespace_labels: Vec<(String, String)>,
    /// The pod has to prove its identity.
    pub authenticated: bool,
    pub limits: SecretIdLimits,
}

/// What the binding of a pod says about its `secret_id`. Empty without a binding, if pods need none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Terms {
    /// The binding's name.
    pub binding: Option<Arc<str>>,
    pub needs_proof: bool,
    pub limits: RequestedLimits,
}

/// What the rules say of a pod and the AppRole that it asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Judgement<'a> {
    /// There are no bindings.
    Open,
    /// This binding allows it.
    Allowed(&'a Binding),
    /// No binding allows it. With the one that comes closest, and its field that does not match.
    Denied(Option<(&'a Binding, Field)>),
}

/// A field of a binding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Namespace,
    ServiceAccount,
    NamespaceLabels,
    Annotation,
    UnknownNamespace,
}

impl Field {
    /// As operators know it.
    pub fn label(self) -> &'static str {
        match self {
            Self::Namespace => "the namespace",
            Self::ServiceAccount => "the service account",
            Self::NamespaceLabels => "the labels of the Namespace",
            Self::Annotation => "the annotation of the Namespace",
            Self::UnknownNamespace => "the Namespace, which the controller has not read",
        }
    }
}

impl Rules {
    /// Whether the pods of a service account may have `role`.
    pub fn judge(&self, namespace: &str, service_account: &str, role: &RoleName) -> Judgement<'_> {
        match self {
            Self::Open | Self::OpenWithoutMirrorPods => Judgement::Open,
            Self::Tried(bindings) | Self::Enforced(bindings) => bindings.judge(namespace, service_account, role),
        }
    }

    /// Like [`decide`], but refuses a pod that no binding matches.
    pub fn decide(&self, pod: &Pod) -> Decision {
        match decide(pod) {
            Decision::Deliver(candidate) if self.is_enforced() && self.is_denied(pod, &candidate.role) => {
                Decision::Refuse(PodError::not_bound(pod, candidate.role))
            }
            // The API server accepts a pod without a service account only if it is a mirror pod.
            Decision::Deliver(_) if matches!(self, Self::OpenWithoutMirrorPods) && pod.service_account.is_empty() => {
                Decision::Refuse(PodError::MirrorPod)
            }
            decision => decision,
        }
    }

    /// The terms for a pod with these addresses; `None` if it is refused. Bindings that are not enforced limit nothing.
    pub fn terms(
        &self,
        namespace: &str,
        service_account: &str,
        role: &RoleName,
        addresses: &[IpAddr],
    ) -> Option<Terms> {
        match self.judge(namespace, service_account, role) {
            Judgement::Denied(_) if self.is_enforced() => None,
            Judgement::Open | Judgement::Denied(_) => Some(Terms::default()),
            Judgement::Allowed(binding) => {
                let limits =
                    if self.is_enforced() { binding.limits.for_pod(addresses) } else { RequestedLimits::default() };
                Some(Terms {
                    binding: Some(binding.name.clone()),
                    needs_proof: binding.authenticated && self.is_enforced(),
                    limits,
                })
            }
        }
    }

    /// Whether a binding limits the TTL or the uses of `secret_id`s.
    pub fn limits_secret_ids(&self) -> bool {
        self.all().iter().any(|binding| binding.limits.ttl.is_some() || binding.limits.num_uses.is_some())
    }

    /// Whether a binding requires a proof.
    pub fn needs_proofs(&self) -> bool {
        self.all().iter().any(|binding| binding.authenticated)
    }

    /// Whether a binding depends on the labels or the annotation of Namespaces.
    pub fn needs_namespaces(&self) -> bool {
        let needs = |binding: &Binding| binding.has_annotation() || !binding.namespace_labels.is_empty();
        self.all().iter().any(needs)
    }

    #[must_use]
    pub fn with_namespaces(mut self, namespaces: Namespaces) -> Self {
        if let Self::Tried(bindings) | Self::Enforced(bindings) = &mut self {
            bindings.namespaces = namespaces;
        }
        self
    }

    /// Whether there are bindings, and none matches.
    pub fn is_denied(&self, pod: &Pod, role: &RoleName) -> bool {
        matches!(self.judge(&pod.reference.namespace, &pod.service_account, role), Judgement::Denied(_))
    }

    /// Whether a pod that no binding matches is refused.
    pub fn is_enforced(&self) -> bool {
        matches!(self, Self::Enforced(_))
    }

    /// How many bindings there are.
    pub fn count(&self) -> usize {
        self.all().len()
    }

    fn all(&self) -> &[Binding] {
        match self {
            Self::Open | Self::OpenWithoutMirrorPods => &[],
            Self::Tried(bindings) | Self::Enforced(bindings) => &bindings.all,
        }
    }
}

impl Bindings {
    /// `all`, in the order in which they apply.
    pub fn new(all: Vec<Binding>) -> Self {
        let [mut by_role, mut by_namespace]: [HashMap<String, Vec<usize>>; 2] = Default::default();
        let mut patterns = Vec::new();
        for (index, binding) in all.iter().enumerate() {
            // Once, also if a list repeats a name: each entry costs a pod a pass over that list.
            let add = |map: &mut HashMap<String, Vec<usize>>, name: &String| {
                let indexes = map.entry(name.clone()).or_default();
                if indexes.last() != Some(&index) {
                    indexes.push(index);
                }
            };

            if binding.roles.iter().all(RolePattern::is_name) {
                binding.roles.iter().for_each(|role| add(&mut by_role, &role.0));
            } else if binding.namespaces.iter().all(|name| !name.0.contains('*')) {
                binding.namespaces.iter().for_each(|name| add(&mut by_namespace, &name.0));
            } else {
                patterns.push(index);
            }
        }

        Self {
            all: all.into(),
            by_role: by_role.into(),
            by_namespace: by_namespace.into(),
            patterns: patterns.into(),
            namespaces: Namespaces::default(),
        }
    }

    /// In the order in which they apply.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.all.iter().map(|binding| &*binding.name)
    }

    fn judge(&self, namespace: &str, service_account: &str, role: &RoleName) -> Judgement<'_> {
        let role = role.as_str().to_ascii_lowercase();
        let named = [self.by_role.get(&role), self.by_namespace.get(namespace)].into_iter().flatten().flatten();
        let mut candidates: Vec<usize> = named.chain(&*self.patterns).copied().collect();
        candidates.sort();

        let known = self.namespaces.get(namespace);
        let mut closest: Option<(&Binding, Field)> = None;
        for binding in candidates.into_iter().map(|index| &self.all[index]) {
            match binding.mismatch(namespace, known, service_account, &role) {
                Ok(()) => return Judgement::Allowed(binding),
                // This binding may be the first that matches, and a later one may require less.
                Err(Some(field @ Field::UnknownNamespace)) => return Judgement::Denied(Some((binding, field))),
                Err(Some(field)) if closest.is_none_or(|(_, other)| other < field) => closest = Some((binding, field)),
                Err(_) => {}
            }
        }

        // The candidates do not include the bindings of other namespaces.
        let of_another = || {
            self.all.iter().find_map(|one| Some((one, one.mismatch(namespace, known, service_account, &role).err()??)))
        };
        Judgement::Denied(closest.or_else(of_another))
    }
}

impl Binding {
    fn has_annotation(&self) -> bool {
        self.roles.iter().any(RolePattern::is_annotation)
    }

    /// The first field that does not match; none where it is the AppRole.
    fn mismatch(
        &self,
        namespace: &str,
        known: Option<&Namespace>,
        account: &str,
        role: &str,
    ) -> Result<(), Option<Field>> {
        let has_role = self.roles.iter().any(|pattern| pattern.matches(role, namespace, account));
        if !has_role && !self.has_annotation() {
            return Err(None);
        }
        if !self.namespaces.iter().any(|pattern| pattern.matches(namespace)) {
            return Err(Some(Field::Namespace));
        }

        // A mirror pod has no service account. Any node can create one in any namespace, so no binding matches it.
        let is_account =
            self.service_accounts.is_empty() || self.service_accounts.iter().any(|one| one.matches(account));
        if account.is_empty() || !is_account {
            return Err(Some(Field::ServiceAccount));
        }
        if has_role && self.namespace_labels.is_empty() {
            return Ok(());
        }

        let known = known.ok_or(Field::UnknownNamespace)?;
        if !self.namespace_labels.iter().all(|(key, value)| known.labels.get(key) == Some(value)) {
            return Err(Some(Field::NamespaceLabels));
        }
        if !has_role && !known.roles.split([',', '\n']).any(|listed| listed.trim().eq_ignore_ascii_case(role)) {
            return Err(Some(Field::Annotation));
        }

        Ok(())
    }
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
