//! Turns Vault's answers to `check` into findings.

use std::collections::BTreeMap;

use domain::ids::RoleName;
use domain::vault_error::VaultError;

use super::findings::{Finding, Group, Level};

/// The capabilities of the controller's token on each path.
pub type Capabilities = BTreeMap<String, Vec<String>>;

/// From the status code of `sys/health` alone, because the body may come from a proxy.
pub fn health(status: u16) -> Finding {
    let error = |cause: &str, remedy: &str| Finding::new(Group::Vault, Level::Error, cause).remedy(remedy);
    match status {
        200 => Finding::ok(Group::Vault, "it is unsealed and active"),
        429 | 473 => Finding::ok(Group::Vault, "it is a standby; the next checks show whether it forwards requests"),
        472 => error(
            "it is a disaster recovery secondary, which serves no requests",
            "set vault.addr to the primary cluster",
        ),
        474 => error(
            "it is a standby that cannot reach the active node",
            "check the connections between the nodes of Vault (cluster_addr, port 8201)",
        ),
        501 => error("it is not initialised", "initialise it (vault operator init) and unseal it"),
        503 => error("it is sealed", "unseal it (vault operator unseal)"),
        530 => error(
            "this node was removed from its Vault cluster",
            "set vault.addr to an address that leads only to members of the cluster, or let this node join again",
        ),
        other => {
            Finding::new(Group::Vault, Level::Warning, format!("sys/health answers {other}, which Vault never does"))
                .remedy("check whether vault.addr leads to another server, or to a proxy in front of Vault")
        }
    }
}

/// The first version that applies `ttl` and `num_uses` of a request for a `secret_id`.
const LIMITS_SINCE: (u32, u32) = (1, 12);

/// Warns if Vault ignores limits of bindings. `version` as in `sys/health`, for example `1.13.1+ent`.
pub fn ignored_limits(version: &str) -> Option<Finding> {
    let mut numbers = version.split('.').map(|number| number.parse::<u32>().ok());
    let known = (numbers.next()??, numbers.next()??);
    (known < LIMITS_SINCE).then(|| {
        let cause = format!("Vault {version} ignores secretID.ttl and secretID.numUses of the bindings");
        Finding::new(Group::Vault, Level::Warning, cause)
            .remedy("update Vault to 1.12 or later, or set secret_id_ttl and secret_id_num_uses of the AppRoles")
    })
}

pub fn error(error: &VaultError) -> Finding {
    Finding::of(Group::Vault, Level::Error, &error.problem())
}

/// A capability that the controller's policy has to grant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequiredCapability {
    pub group: Group,
    pub path: String,
    pub capability: &'static str,
    /// The level of the finding if the capability is missing.
    pub level: Level,
    /// The finding if the policy grants it.
    pub granted: String,
    /// What fails without it.
    pub without: String,
}

pub fn capability(required: &RequiredCapability, capabilities: &Capabilities) -> Finding {
    let RequiredCapability { group, path, capability, level, granted, without } = required;
    let has = |wanted: &str| capabilities.get(path).is_some_and(|all| all.iter().any(|one| one == wanted));
    if has(capability) || has("root") {
        return Finding::ok(*group, granted.clone());
    }

    Finding {
        group: *group,
        level: *level,
        cause: format!("the policy does not grant \"{capability}\" on {path}: {without}"),
        remedy: Some(format!("add path \"{path}\" {{ capabilities = [\"{capability}\"] }} to it")),
    }
}

/// Whether an AppRole exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Existence {
    Exists,
    Missing,
    /// It exists, but `bind_secret_id` is off.
    WithoutSecretIds,
    /// The policy allows no request that would show it.
    Unknown,
    Failed(VaultError),
}

/// Whether the pods that ask for `role` can get a `secret_id` from `path`. `rules` would allow that.
pub fn role(
    role: &RoleName,
    asked_by: &str,
    may_ask: bool,
    existence: &Existence,
    (path, rules): (&str, &str),
) -> Finding {
    let wanted = format!("AppRole {:?} ({asked_by})", role.as_str());
    let error = |cause: String, remedy: String| Finding {
        group: Group::AppRoles,
        level: Level::Error,
        cause: format!("{wanted} {cause}"),
        remedy: Some(remedy),
    };

    match existence {
        Existence::Missing => {
            error("does not exist".to_owned(), "create it, or correct the annotation of the pods".to_owned())
        }
        _ if !may_ask => error(
            format!("cannot be used: the policy does not grant \"update\" on {path}"),
            format!("add to the policy: {rules}"),
        ),
        Existence::WithoutSecretIds => {
            error("has no secret_ids".to_owned(), "set bind_secret_id=true on the AppRole".to_owned())
        }
        Existence::Exists => Finding::ok(Group::AppRoles, format!("{wanted} exists, and the policy allows it")),
        Existence::Unknown => Finding::new(Group::AppRoles, Level::Unknown, format!("{wanted} was not checked")),
        Existence::Failed(error) => {
            let problem = error.problem().within(&format!("cannot find out whether {wanted} exists: "));
            Finding::of(Group::AppRoles, Level::Unknown, &problem)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_versions_ignore_limits() {
        for (version, ignores) in [
            ("1.11.4", true),
            ("1.12.0", false),
            ("1.13.1+ent", false),
            ("2.0.1", false),
            ("0.11.0", true),
            ("", false),
        ] {
            assert_eq!(ignored_limits(version).is_some(), ignores, "{version}");
        }
    }

    #[test]
    fn each_health_status_has_its_level_and_remedy() {
        let levels: Vec<(u16, Level)> =
            [200, 429, 473, 472, 474, 501, 503, 530, 302].map(|code| (code, health(code).level)).into();

        use Level as L;

        assert_eq!(
            levels,
            [
                (200, L::Ok),
                (429, L::Ok),
                (473, L::Ok),
                (472, L::Error),
                (474, L::Error),
                (501, L::Error),
                (503, L::Error),
                (530, L::Error),
                (302, L::Warning)
            ]
        );

        for (code, word) in [(501, "initialise"), (503, "unseal"), (472, "primary"), (474, "8201"), (530, "member")] {
            let finding = health(code);
            assert!(finding.remedy.is_some_and(|remedy| remedy.contains(word)), "{code}");
        }
    }

    fn capabilities_on(path: &str, capabilities: &[&str]) -> Capabilities {
        [(path.to_owned(), capabilities.iter().map(|one| (*one).to_owned()).collect())].into()
    }

    #[test]
    fn a_missing_capability_comes_with_its_policy_rule() {
        let wanted = RequiredCapability {
            group: Group::Vault,
            path: "auth/token/renew-self".to_owned(),
            capability: "update",
            level: Level::Error,
            granted: "the token may renew itself".to_owned(),
            without: "it runs out".to_owned(),
        };

        assert_eq!(capability(&wanted, &capabilities_on("auth/token/renew-self", &["update"])).level, Level::Ok);
        assert_eq!(capability(&wanted, &capabilities_on("auth/token/renew-self", &["root"])).level, Level::Ok);

        for other in [
            capabilities_on("auth/token/renew-self", &["read", "deny"]),
            capabilities_on("other", &["update"]),
            Capabilities::new(),
        ] {
            let finding = capability(&wanted, &other);
            assert_eq!(finding.level, Level::Error);
            assert!(finding.cause.contains("it runs out"), "{finding:?}");
            assert!(finding.remedy.unwrap().contains("path \"auth/token/renew-self\" { capabilities = [\"update\"] }"));
        }
    }

    #[test]
    fn a_missing_role_differs_from_a_forbidden_one() {
        let web = RoleName::parse("web").unwrap();
        let of = |may_ask, existence| {
            role(&web, "team-a/web-0", may_ask, &existence, ("auth/approle/role/web/secret-id", ""))
        };
        assert!(of(true, Existence::Missing).cause.contains("does not exist"));
        assert!(of(false, Existence::Missing).cause.contains("does not exist"), "a policy alone makes no role");
        assert!(of(false, Existence::Exists).cause.contains("cannot be used"));
        assert!(of(false, Existence::Unknown).cause.contains("cannot be used"));
        assert_eq!(of(true, Existence::Exists).level, Level::Ok);
        assert_eq!(of(true, Existence::WithoutSecretIds).level, Level::Error);
        assert_eq!(of(true, Existence::Failed(VaultError::Standby)).level, Level::Unknown);
    }
}
