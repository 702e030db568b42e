//! Tells whether a pod with `vault-all-keys` has replaced the variable of a key with another one.

use std::collections::BTreeSet;

use references::all_keys;
use references::pod::PodView;

use crate::object::{PodObject, Variable};

/// Those of each container. It is empty for a pod without that annotation.
#[derive(Clone, Default)]
pub(crate) struct Variables(Vec<Vec<Named>>);

#[derive(Clone)]
struct Named {
    name: String,
    /// The name of a Secret, and its key.
    source: Option<(String, String)>,
}

impl Variables {
    pub(crate) fn of(pod: &PodObject, view: &PodView<'_>) -> Self {
        if view.option(all_keys::NAME).is_empty() {
            return Self::default();
        }

        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        Self(containers.map(|container| container.env.iter().map(Named::of).collect()).collect())
    }

    /// Whether each container that reads these keys of a Secret gets the variable of `key` from somewhere else.
    pub(crate) fn replace(&self, key: &str, read_keys: &BTreeSet<&str>) -> bool {
        let mut readers = self.0.iter().filter_map(|variables| replaces(variables, key, read_keys)).peekable();

        readers.peek().is_some() && readers.all(|has_replaced| has_replaced)
    }
}

/// Returns `None` if the container reads none of `read_keys`.
fn replaces(variables: &[Named], key: &str, read_keys: &BTreeSet<&str>) -> Option<bool> {
    let (secret, prefix) = variables.iter().find_map(|variable| {
        let (secret, own_key) = variable.source.as_ref().filter(|(_, key)| read_keys.contains(key.as_str()))?;
        Some((secret, variable.name.strip_suffix(own_key.as_str())?))
    })?;

    // The policy adds a second definition after that of the pod's author.
    let variable = variables.iter().find(|variable| variable.name.strip_prefix(prefix) == Some(key));
    Some(variable.is_some_and(|variable| variable.source.as_ref().is_none_or(|(other, _)| other != secret)))
}

impl Named {
    fn of(variable: &Variable) -> Self {
        let reference = variable.value_from.as_ref().and_then(|from| from.secret_key_ref.as_ref());
        let source =
            reference.and_then(|one| Some((one["name"].as_str()?.to_owned(), one["key"].as_str()?.to_owned())));

        Self { name: variable.name.clone(), source }
    }
}
