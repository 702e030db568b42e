//! The installations in a Vault, and their records.
//!
//! A record is the options of the mount that has the installation's id, so each token that may list the auth methods can
//! read it. It keeps a second installation away from the first one's store. deploy/terraform writes the same options.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::{DESCRIPTION, Planner, SETTINGS};
use crate::failure::{Result, refuse};
use crate::file::{File, STATIC_MOUNT};
use crate::observed::{Observed, text};
use crate::plan::Action;

pub(crate) const STORE: &str = "kv_mount";
pub(crate) const NAMESPACE: &str = "controller_namespace";
pub(crate) const SERVICE: &str = "controller_service";
const ACCOUNT: &str = "controller_account";

/// An interrupted run may have left only one of the two mounts.
pub(crate) fn installations(seen: &Observed) -> Result<BTreeSet<&str>> {
    let ours = seen
        .auth_mounts()?
        .filter(|(_, mount)| mount["description"] == DESCRIPTION || mount["options"][NAMESPACE].is_string());
    let names =
        ours.filter_map(|(path, mount)| if mount["type"] == "jwt" { path.strip_suffix("-jwt") } else { Some(path) });

    Ok(names.collect())
}

/// Returns an empty text if it is unknown.
pub(crate) fn recorded<'a>(seen: &'a Observed, name: &str, key: &str) -> Result<&'a str> {
    let mounts = [seen.auth_mount(name)?, seen.auth_mount(&format!("{name}-jwt"))?];
    let mut values = mounts.into_iter().flatten().map(|mount| text(&mount["options"][key]));

    Ok(values.find(|value| !value.is_empty()).unwrap_or_default())
}

pub(crate) fn of(file: &File) -> Map<String, Value> {
    let installation = &file.installation;
    let entries: [(&str, &str); 4] = [
        (STORE, &installation.store),
        (NAMESPACE, &installation.namespace),
        (SERVICE, &file.service),
        (ACCOUNT, &file.account),
    ];

    entries.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect()
}

/// Returns another installation that has this store.
pub(crate) fn other_user<'a>(seen: &'a Observed, name: &str, store: &str) -> Result<Option<&'a str>> {
    for other in installations(seen)? {
        if other != name && recorded(seen, other, STORE)? == store {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Returns an AppRole mount without a record whose controller may use this store. Only a wide token can see that.
pub(crate) fn unrecorded_user<'a>(seen: &'a Observed, name: &str, store: &str) -> Result<Option<&'a str>> {
    for (mount, _) in seen.auth_mounts()?.filter(|(path, mount)| mount["type"] == "approle" && *path != name) {
        let uses_store = match seen.policy(&format!("{mount}-administrator")) {
            Ok(Some(policy)) => policy.contains(&format!("\"{store}/metadata/\"")),
            _ => mount == STATIC_MOUNT && matches!(seen.vault(super::TOKEN_ROLE), Ok(Some(_))),
        };

        if uses_store && recorded(seen, mount, STORE)?.is_empty() {
            return Ok(Some(mount));
        }
    }
    other_user(seen, name, "")
}

/// The first user of a store need not state that others have joined it.
pub(super) fn check_store(file: &File, seen: &Observed) -> Result<()> {
    let store = &file.installation.store;
    if file.installation.shares_store || recorded(seen, file.name(), STORE)? == &**store {
        return Ok(());
    }

    if let Some(other) = other_user(seen, file.name(), store)? {
        refuse!(
            "{store}/ is the store of the installation {other}, so namespaces with the same name would read the same secrets. \
             Name another store. If you want to share it, set installation.sharesStore to true."
        );
    }
    Ok(())
}

impl Planner<'_> {
    pub(super) fn record(&mut self) -> Result<()> {
        let mount = self.file.id_mount();
        let may_be_of_others = !self.file.has_jwt_mount() && recorded(self.seen, self.file.name(), STORE)?.is_empty();
        if self.seen.auth_mount(&mount)?.is_none() || may_be_of_others {
            return Ok(());
        }

        let record = of(self.file);
        let mut details = Vec::new();
        for (key, value) in &record {
            let old = recorded(self.seen, self.file.name(), key)?;
            if old != value {
                details.push(format!("{key}: {old:?} becomes {value}"));
                if key != STORE && !old.is_empty() {
                    self.plan.notes.push(format!(
                        "A running controller loses its login, until Helm has installed one with {value}."
                    ));
                }
            }
        }

        if !details.is_empty() {
            let action = Action::update(format!("sys/mounts/auth/{mount}/tune"), json!({"options": record}));
            self.plan.add_with_details(SETTINGS, format!("change the record in auth/{mount}"), details, action);
        }
        Ok(())
    }
}
