//! Keeps an application out of the store of another installation.
//!
//! A manifest from production may name its store. The pod in staging is then denied, and its error asks for that path.

use std::collections::BTreeSet;

use super::{Planner, is_kv, is_kv2, record};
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

        for store in self.possible_stores()? {
            if store == &**own || !reaches(path, store) {
                continue;
            }
            let Some(whose) = self.other_owner(store)? else { continue };

            // An earlier grant stays, so that `apply` can still make other changes.
            let is_kv2 = self.seen.secrets_mount(store)?.is_some_and(is_kv2);
            let is_new = !is_granted(self.seen.policy(&policy)?.unwrap_or_default(), store, is_kv2, path);
            if is_new && !self.seen.has_open_questions() {
                refuse!(
                    "{approle} would read {path}, but {store}/ {whose}. Remove that path, or make it narrower. For this \
                     cluster's store, {own}/, write ~/ in the pod's references. If you want to share the other store, set \
                     installation.sharesStore to true."
                );
            }
        }

        Ok(())
    }

    /// A recorded store may be mounted later.
    fn possible_stores(&self) -> Result<BTreeSet<&str>> {
        let mut stores: BTreeSet<&str> = self.seen.secrets_mounts()?.map(|(path, _)| path).collect();
        for name in record::installations(self.seen)? {
            stores.insert(record::recorded(self.seen, name, record::STORE)?);
        }

        Ok(stores)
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

/// A path is in a store, or has a wildcard above it.
fn reaches(path: &str, store: &str) -> bool {
    let store = format!("{store}/");

    path.starts_with(&store) || policy::matches(path, &store)
}

/// Whether the policy already allows this read. A rule from before an upgrade to KV version 2 counts too.
///
/// Vault uses only the most specific rule. So any other kind of rule may protect the store, and `apply` would remove it.
fn is_granted(policy: &str, store: &str, is_kv2: bool, path: &str) -> bool {
    let in_data = format!("{store}/data/");
    let without_data = |path: &str| match path.strip_prefix(&in_data) {
        Some(rest) if is_kv2 => format!("{store}/{rest}"),
        _ => path.to_owned(),
    };
    let wanted = without_data(path);

    let mut is_covered = false;
    for rule in policy::rules(policy) {
        let Some((granted, capabilities)) = policy::grant(&rule) else { return false };

        if capabilities == "read" {
            is_covered |= policy::matches(&without_data(granted), &wanted);
        } else if reaches(granted, store) || granted.contains('+') {
            return false;
        }
    }

    is_covered
}

#[cfg(test)]
mod tests {
    use super::*;

    fn covers(is_kv2: bool, granted: &str, path: &str) -> bool {
        is_granted(&policy::rule(granted, &["read"]), "kv", is_kv2, path)
    }

    #[test]
    fn earlier_grant_covers_a_narrower_path_and_an_upgraded_store() {
        let covers = |granted: &str, path: &str| covers(true, granted, path);

        assert!(covers("kv/data/shared/*", "kv/shared/db") && covers("kv/data/shared/*", "kv/shared/*"));
        assert!(covers("kv/shared/db", "kv/shared/db") && covers("kv/shared/db", "kv/data/shared/db"));

        assert!(!covers("kv/data/shared/db", "kv/shared/*") && !covers("kv/data/shared/*", "kv/shop/web"));
        assert!(!covers("kv2/data/shared/*", "kv/shared/db"));
        assert!(!is_granted(&policy::rule("kv/data/a", &["deny"]), "kv", true, "kv/a"));
        assert!(!is_granted(&policy::rule("kv/data/a", &["update"]), "kv", true, "kv/a"));
    }

    #[test]
    fn grant_beside_a_denial_does_not_count() {
        let counts_beside = |other: &str| {
            let policy = policy::rule("teams/*", &["read"]) + other;
            is_granted(&policy, "teams/production", true, "teams/production/shop/web")
        };

        for path in ["teams/production/*", "teams/prod*", "teams/+/data/*"] {
            for capabilities in [&["deny"][..], &["list"], &[]] {
                assert!(!counts_beside(&policy::rule(path, capabilities)), "{path} with {capabilities:?}");
            }
        }
        assert!(!counts_beside(r#"path "teams/production/*" { policy = "deny" }"#));

        assert!(counts_beside(&policy::rule("pki/issue/web", &["update"])));
        assert!(counts_beside(&policy::rule("sys/tools/*", &["deny"])));
    }

    #[test]
    fn data_is_a_plain_folder_in_version_1() {
        assert!(covers(false, "kv/data/*", "kv/data/a"));
        assert!(!covers(false, "kv/data/*", "kv/*"));
    }
}
