//! Checks that a wrapping token was created for a secret_id.
//!
//! An attacker who has unwrapped the token could wrap other data and send that. The creation path shows it, so it must
//! match exactly.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986, and the slash.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');

/// The AppRole mount, encoded for a URL path, if `path` is `auth/<mount>/role/<role>/secret-id`.
///
/// Vault may put the namespace in front of it.
pub(crate) fn mount(path: &str, namespace: Option<&str>) -> Option<String> {
    let path = match namespace.map(|ns| ns.trim_matches('/')).filter(|ns| !ns.is_empty()) {
        Some(ns) => path.strip_prefix(ns).and_then(|rest| rest.strip_prefix('/')).unwrap_or(path),
        None => path,
    };
    let (head, role) = path.strip_prefix("auth/")?.strip_suffix("/secret-id")?.rsplit_once('/')?;
    let mount = head.strip_suffix("/role")?;
    let usable = |segment: &str| !matches!(segment, "" | "." | "..") && !segment.contains(char::is_control);
    (usable(role) && mount.split('/').all(usable)).then(|| utf8_percent_encode(mount, ESCAPED).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_is_taken_from_the_path() {
        for (path, expected) in [
            ("auth/approle/role/app/secret-id", "approle"),
            ("auth/team/a/approle/role/app/secret-id", "team/a/approle"),
            ("auth/role/role/role/secret-id", "role"),
            ("auth/a/role/b/role/c/secret-id", "a/role/b"),
            ("auth/a b/role/c/secret-id", "a%20b"),
        ] {
            assert_eq!(mount(path, None).as_deref(), Some(expected), "{path}");
        }

        assert_eq!(mount("ns1/ns2/auth/approle/role/app/secret-id", Some("/ns1/ns2/")).as_deref(), Some("approle"));
        assert_eq!(mount("auth/approle/role/app/secret-id", Some("ns1")).as_deref(), Some("approle"));
    }

    #[test]
    fn similar_paths_are_rejected() {
        for path in [
            "",
            "sys/wrapping/wrap",
            "cubbyhole/x",
            "secret/data/auth/approle/role/app/secret-id",
            "auth/approle/role/app/custom-secret-id",
            "auth/approle/role/app/secret-id/",
            "auth/approle/role/app/secret-id/lookup",
            "/auth/approle/role/app/secret-id",
            "auth/role/app/secret-id",
            "auth//role/app/secret-id",
            "auth/approle/role//secret-id",
            "auth/approle/roles/app/secret-id",
            "auth/../sys/role/app/secret-id",
            "auth/a//b/role/app/secret-id",
            "auth/approle/role/../secret-id",
            "auth/appr\nole/role/app/secret-id",
            "ns/auth/approle/role/app/secret-id",
        ] {
            assert_eq!(mount(path, None), None, "{path}");
        }
    }
}
