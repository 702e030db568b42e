//! The findings of `check`.

use domain::problem::Problem;

/// `check` shows the findings group by group, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Group {
    Configuration,
    Kubernetes,
    Vault,
    AppRoles,
}

impl Group {
    pub const ALL: [Self; 4] = [Self::Configuration, Self::Kubernetes, Self::Vault, Self::AppRoles];

    pub fn title(self) -> &'static str {
        match self {
            Self::Configuration => "Configuration",
            Self::Kubernetes => "Kubernetes",
            Self::Vault => "Vault",
            Self::AppRoles => "AppRoles",
        }
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::Configuration => "configuration",
            Self::Kubernetes => "kubernetes",
            Self::Vault => "vault",
            Self::AppRoles => "appRoles",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Ok,
    /// A feature is missing.
    Warning,
    /// A part was not checked, and could have an error.
    Unknown,
    /// The controller does not work, or a pod gets no `secret_id`.
    Error,
}

impl Level {
    pub fn label(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Unknown => "unknown",
            Self::Error => "error",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub group: Group,
    pub level: Level,
    /// One sentence without its period.
    pub cause: String,
    pub remedy: Option<String>,
}

impl Finding {
    pub fn new(group: Group, level: Level, cause: impl Into<String>) -> Self {
        Self { group, level, cause: cause.into(), remedy: None }
    }

    #[must_use]
    pub fn remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }

    pub fn of(group: Group, level: Level, problem: &Problem) -> Self {
        Self { group, level, cause: problem.cause().to_owned(), remedy: problem.remedy().map(str::to_owned) }
    }

    pub fn ok(group: Group, text: impl Into<String>) -> Self {
        Self { group, level: Level::Ok, cause: text.into(), remedy: None }
    }
}

pub fn worst(findings: &[Finding]) -> Level {
    findings.iter().map(|finding| finding.level).max().unwrap_or(Level::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_never_split_into_a_remedy() {
        let finding = Finding::new(Group::Vault, Level::Error, "it says \"a; b\"");
        assert_eq!((finding.cause.as_str(), finding.remedy.as_deref()), ("it says \"a; b\"", None));
        assert_eq!(finding.remedy("unseal it").remedy.as_deref(), Some("unseal it"));
    }

    #[test]
    fn the_worst_level_counts() {
        let of = |level| Finding::new(Group::Vault, level, "x");
        assert_eq!(worst(&[]), Level::Ok);
        assert_eq!(worst(&[of(Level::Ok), of(Level::Warning)]), Level::Warning);
        assert_eq!(worst(&[of(Level::Error), of(Level::Warning)]), Level::Error);
    }
}
