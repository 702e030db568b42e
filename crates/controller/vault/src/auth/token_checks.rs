//! Checks whether the controller can work with a token. The checks are those of the Go version.

use std::fmt;

use crate::transport::response::{TokenInfo, TokenRole};
use domain::problem::Problem;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenError {
    /// It has the `root` policy.
    Root,
    NotRenewable,
    NoCreationTtl,
    NoTtl,
    /// How often it may still be used.
    FewUses(i64),
    NoTokenRole,
    RoleUnreadable {
        role: String,
        cause: String,
    },
    RoleNotRenewable(String),
    /// Tokens of its role end at a fixed time, even if they are renewed.
    RoleExplicitMaxTtl(String),
    RoleNotPeriodic(String),
}

impl TokenError {
    pub fn problem(&self) -> Problem {
        match self {
            Self::Root => {
                Problem::new("it is a root token", "create one from a token role (vault token create -role=...)")
            }
            Self::NotRenewable => {
                Problem::new("it is not renewable", "create it from a token role with renewable=true")
            }
            Self::NoCreationTtl => Problem::new("it has no creation TTL", "create it from a token role with a period"),
            Self::NoTtl => Problem::new("it has no TTL", "create it from a token role with a period"),
            Self::FewUses(left) => Problem::new(
                format!("it can be used only {} times more, and each request is a use", left.max(&0)),
                "create one without -use-limit, from a token role without token_num_uses",
            ),
            Self::NoTokenRole => Problem::new(
                "it was not created from a token role",
                "use vault token create -role=..., or set vault.skipTokenRoleNameValidation",
            ),
            Self::RoleUnreadable { role, cause } => Problem::new(
                format!("its token role {role:?} cannot be read ({cause})"),
                format!("allow read on auth/token/roles/{role}, or set vault.skipTokenRoleNameValidation"),
            ),
            Self::RoleNotRenewable(role) => Problem::new(
                format!("its token role {role:?} is not renewable"),
                "set renewable=true on the role and create a new token",
            ),
            Self::RoleExplicitMaxTtl(role) => Problem::new(
                format!("its token role {role:?} has an explicit max TTL, so the token cannot be renewed indefinitely"),
                "set explicit_max_ttl=0 on the role and create a new token",
            ),
            Self::RoleNotPeriodic(role) => Problem::new(
                format!("its token role {role:?} has no period"),
                "set period=... on the role and create a new token",
            ),
        }
    }
}

impl fmt::Display for TokenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.problem().fmt(f)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requirements {
    /// It must stay valid forever, by renewal.
    Static {
        /// It must come from a token role.
        token_role: bool,
    },
    /// The controller or another program replaces it before it ends.
    Replaced,
}

/// Checks what lookup-self returned. For a root token nothing else is reported: it fails most other checks too.
pub(crate) fn token(info: &TokenInfo, requirements: Requirements) -> Vec<TokenError> {
    let mut errors = Vec::new();
    if info.policies.iter().chain(&info.identity_policies).any(|policy| policy == "root") {
        return vec![TokenError::Root];
    }

    if let Requirements::Static { token_role } = requirements {
        if !info.renewable {
            errors.push(TokenError::NotRenewable);
        }
        if info.creation_ttl == 0 {
            errors.push(TokenError::NoCreationTtl);
        }
        if token_role && info.role.is_empty() {
            errors.push(TokenError::NoTokenRole);
        }

        // A token that is replaced works despite a use limit, with an interruption each time; the login logs a warning.
        if info.num_uses != 0 {
            errors.push(TokenError::FewUses(info.num_uses));
        }
    }

    if info.ttl == 0 {
        errors.push(TokenError::NoTtl);
    }

    errors
}

pub(crate) fn role(name: &str, role: &TokenRole) -> Vec<TokenError> {
    let mut errors = Vec::new();
    if !role.renewable {
        errors.push(TokenError::RoleNotRenewable(name.to_owned()));
    }

    if role.explicit_max_ttl > 0 || role.token_explicit_max_ttl > 0 {
        errors.push(TokenError::RoleExplicitMaxTtl(name.to_owned()));
    }
    if role.period == 0 && role.token_period == 0 {
        errors.push(TokenError::RoleNotPeriodic(name.to_owned()));
    }

    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_info() -> TokenInfo {
        TokenInfo {
            policies: vec!["default".into(), "kubernetes-vault".into()],
            renewable: true,
            creation_ttl: 3600,
            ttl: 1800,
            role: "kubernetes-vault".into(),
            ..TokenInfo::default()
        }
    }

    fn mk_role() -> TokenRole {
        TokenRole { renewable: true, period: 3600, ..TokenRole::default() }
    }

    const FULL: Requirements = Requirements::Static { token_role: true };
    const SKIP: Requirements = Requirements::Static { token_role: false };

    #[test]
    fn go_version_cases_are_rejected() {
        use TokenError as F;

        let root = TokenInfo { policies: vec!["root".into()], role: String::new(), ttl: 0, ..mk_info() };
        let no_role = TokenInfo { role: String::new(), ..mk_info() };
        assert_eq!(token(&mk_info(), FULL), []);
        assert_eq!(token(&root, FULL), [F::Root], "root token");
        assert_eq!(token(&root, Requirements::Replaced), [F::Root]);
        assert_eq!(token(&no_role, FULL), [F::NoTokenRole], "token without a token role");
        assert_eq!(token(&no_role, SKIP), [], "same, skipTokenRoleNameValidation: true");

        let bad = TokenRole { explicit_max_ttl: 60, period: 0, ..mk_role() };
        let both = [F::RoleExplicitMaxTtl("r".into()), F::RoleNotPeriodic("r".into())];
        assert_eq!(role("r", &bad), both, "token role not periodic, explicit_max_ttl");
    }

    #[test]
    fn each_check_depends_on_the_kind_of_token() {
        use TokenError as F;

        let with = |change: fn(&mut TokenInfo)| {
            let mut info = mk_info();
            change(&mut info);
            (token(&info, FULL), token(&info, Requirements::Replaced))
        };

        assert_eq!(with(|i| i.renewable = false), (vec![F::NotRenewable], vec![]));
        assert_eq!(with(|i| i.creation_ttl = 0), (vec![F::NoCreationTtl], vec![]));
        assert_eq!(with(|i| i.ttl = 0), (vec![F::NoTtl], vec![F::NoTtl]));
        assert_eq!(with(|i| i.num_uses = 9), (vec![F::FewUses(9)], vec![]));
        assert_eq!(with(|i| i.identity_policies = vec!["root".into()]), (vec![F::Root], vec![F::Root]));
        assert_eq!(role("r", &mk_role()), []);
        assert_eq!(role("r", &TokenRole { period: 0, token_period: 10, ..mk_role() }), []);
        assert_eq!(role("r", &TokenRole { renewable: false, ..mk_role() }), [F::RoleNotRenewable("r".into())]);

        let token_max = TokenRole { token_explicit_max_ttl: 1, ..mk_role() };
        assert_eq!(role("r", &token_max), [F::RoleExplicitMaxTtl("r".into())]);
    }
}
