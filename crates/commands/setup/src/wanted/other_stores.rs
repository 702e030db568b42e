//! Keeps an application out of the store of another installation.
//!
//! A manifest from production may name its store. The pod in staging is then denied, and its error asks for that path.

use super::{Planner, is_kv, record};
use crate::failure::{Result, refuse};
use crate::policy;

impl Planner<'_> {
    /// `path` is from the application's list `read`.
    pub(super) fn check_store_of(&self, approle: &str, path: &str) -> Result<()> {
        let file = self.file;
        let own = &file.installation.store;
        let policy = file.policy_name(approle);
        let writes_policy = !self.is_adopting && file.manages(&policy::path(&policy));
        if !writes_policy || file.installation.shares_store || path.starts_with(&format!("{own}/")) {
            return Ok(());
        }

        for (at, _) in path.match_indices('/') {
            let store = &path[..at];
            let Some(whose) = self.other_owner(store)? else { continue };

            // An earlier grant stays, so that `apply` can still make other changes.
            let is_new = !is_granted(self.seen.policy(&policy)?.unwrap_or_default(), store, path);
            if is_new && !self.seen.has_open_questions() {
                refuse!(
                    "{approle} would read {path}, but {store}/ {whose}. For this cluster's store, {own}/, write ~/ in place of \
                     {store}/ in the pod's references. If you want to share that store, set installation.sharesStore to true."
                );
            }
        }

        Ok(())
    }

    /// Returns words for the refusal. An installation of 0.9.0 may have no record of its store.
    fn other_owner(&self, store: &str) -> Result<Option<String>> {
        let name = self.file.name();
        if let Some(other) = record::other_user(self.seen, name, store)? {
            return Ok(Some(format!("is the store of the installation {other}")));
        }
        if !self.seen.secrets_mount(store)?.is_some_and(is_kv) {
            return Ok(None);
        }

        let other = record::unrecorded_user(self.seen, name, store)?;
        Ok(other.map(|other| format!("may be the store of the installation {other}, which has no record of its own")))
    }
}

/// Whether the policy already allows this read, in either version of KV.
fn is_granted(policy: &str, store: &str, path: &str) -> bool {
    let in_store = |path: &str| {
        let rest = path.strip_prefix(store)?.strip_prefix('/')?;
        Some(rest.strip_prefix("data/").unwrap_or(rest).to_owned())
    };
    let wanted = in_store(path).unwrap_or_default();

    for rule in policy::rules(policy) {
        let Some((granted, _)) = policy::grant(&rule).filter(|(_, capabilities)| capabilities == "read") else {
            continue;
        };
        let Some(granted) = in_store(granted) else { continue };

        if granted == wanted || granted.strip_suffix('*').is_some_and(|start| wanted.starts_with(start)) {
            return true;
        }
    }

    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_grant_covers_a_narrower_path_and_an_upgraded_store() {
        let covers = |granted: &str, path: &str| is_granted(&policy::rule(granted, &["read"]), "kv", path);

        assert!(covers("kv/data/shared/*", "kv/shared/db") && covers("kv/data/shared/*", "kv/shared/*"));
        assert!(covers("kv/shared/db", "kv/shared/db") && covers("kv/shared/db", "kv/data/shared/db"));

        assert!(!covers("kv/data/shared/db", "kv/shared/*") && !covers("kv/data/shared/*", "kv/shop/web"));
        assert!(!covers("kv2/data/shared/*", "kv/shared/db"));
        assert!(!is_granted(&policy::rule("kv/data/a", &["deny"]), "kv", "kv/a"));
    }
}
