//! Finds credentials that would end while their pod keeps running.
//!
//! The policy `injection/workloads.yaml` has the same rule, but sees no Secret or ConfigMap.

use references::Source;

use super::pod_variables::PodCheck;
use crate::listing::Store;
use crate::message;
use crate::pod::Origin;

/// A source whose credentials expire or rotate, to judge by the form of its path.
pub(super) struct Ending {
    source: Source,
    /// It is `[CONTAINER/]NAME`, or `None` for a file.
    variable: Option<String>,
}

impl Ending {
    pub(super) fn of(source: &Source, variable: Option<&str>) -> Option<Self> {
        let parts = Vec::from_iter(source.path.split('/'));
        let ends = match parts.as_slice() {
            ["~" | "secret" | "kv", ..] => false,
            [_, .., "creds" | "sts" | "static-creds", _] => true,
            // A KV secret may be about an issue too. Most certificates have parameters, such as their name.
            [mount @ .., "issue", _] if !mount.is_empty() => {
                mount.iter().any(|part| part.contains("pki"))
                    || source.parameters.iter().any(|(name, _)| name != "version")
            }
            // The roles of LDAP can be in directories.
            _ => source.path.contains("/static-cred/"),
        };

        (ends && !source.path.contains("/data/"))
            .then(|| Self { source: source.clone(), variable: variable.map(str::to_owned) })
    }
}

impl PodCheck<'_, '_> {
    pub(super) fn check_expiry(&mut self, store: Option<&Store>) {
        let pod = &self.pod;
        let is_template = !pod.path.is_empty() && pod.origin != Origin::Operator && pod.init_container.is_none();
        let keeps_running = pod.node.text_at(&["spec", "restartPolicy"]).is_none_or(|policy| policy == "Always");
        let strategy = |field| self.object.node.text_at(&["spec", field, "type"]);
        let can_roll = !matches!(strategy("strategy").or(strategy("updateStrategy")), Some("Recreate" | "OnDelete"));
        let has_decided = pod
            .option("on-change")
            .is_some_and(|value| value == "restart-containers" || value == "restart" && can_roll)
            || pod.option("keep") == Some("false")
            || ["may-expire", "readiness"].iter().any(|name| pod.option(name) == Some("true"))
            || pod.ignores_references()
            || self.object.ignores_references();
        if !is_template || !keeps_running || has_decided {
            return;
        }

        let exits = |name: &str| {
            let mut containers = pod.node.items_at(&["spec", "initContainers"]).iter();
            containers.any(|one| one.text_at(&["name"]) == Some(name) && one.at(&["restartPolicy"]).is_none())
        };
        let only_exiting = pod.option("containers").is_some_and(|names| names.split(',').map(str::trim).all(exits));
        let gets_old = |ending: &&Ending| match &ending.variable {
            Some(variable) => !variable.split_once('/').map_or(only_exiting, |(container, _)| exits(container)),
            None => !only_exiting && !pod.has_keep(),
        };

        let mut ending = self.ending.iter().filter(|one| !store.is_some_and(|store| store.contains(&one.source)));
        if let Some(first) = ending.find(gets_old) {
            // Only the user can give up a reload, or change the strategy.
            self.change.needs_restart = can_roll && pod.option("on-change").is_none();
            self.results.findings.add(pod.location(self.object), message::credentials_end(&first.source));
        }
    }
}
