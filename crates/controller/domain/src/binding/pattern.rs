//! Patterns for names and AppRoles. A pattern matches whole names, so that it cannot allow more than it shows.

const NAMESPACE: &str = "{namespace}";
const SERVICE_ACCOUNT: &str = "{serviceAccount}";
const ANNOTATION: &str = "{annotation}";

/// A pattern for a whole name: `*` stands for any characters, including none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern(pub(super) String);

/// A pattern for AppRoles. The letter case does not matter, because Vault stores their names in lower case.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RolePattern(pub(super) String);

/// Why a pattern for AppRoles is refused: it could give one AppRole to two namespaces, or cannot match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    #[error("is empty")]
    Empty,
    #[error("has a brace outside of {{namespace}} and {{serviceAccount}}; {{annotation}} must be the whole pattern")]
    Brace,
    #[error("has a placeholder twice")]
    Repeated,
    #[error("must start with {{namespace}}: otherwise two namespaces could share an AppRole")]
    NamespaceFirst,
    #[error("needs \".\" or \"_\" after {{namespace}}: otherwise two namespaces could share an AppRole")]
    AfterNamespace,
    #[error("needs \"_\" after {{serviceAccount}}: otherwise two service accounts could share an AppRole")]
    AfterServiceAccount,
    #[error("has a placeholder, so \"*\" is allowed only at the end")]
    Star,
}

impl Pattern {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub fn matches(&self, name: &str) -> bool {
        matches(&self.0, name)
    }
}

/// Whether `pattern` matches the whole of `name`.
fn matches(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| name.strip_prefix(first)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    for part in parts {
        // The earliest match leaves the most for the parts that follow.
        let Some(at) = rest.find(part) else { return false };
        rest = &rest[at + part.len()..];
    }

    rest.ends_with(last)
}

impl RolePattern {
    /// # Errors
    /// The pattern could match more than it shows.
    pub fn parse(text: &str) -> Result<Self, PatternError> {
        let count = |placeholder: &str| text.matches(placeholder).count();
        if text.is_empty() {
            return Err(PatternError::Empty);
        }
        if text == ANNOTATION {
            return Ok(Self(text.to_owned()));
        }

        if text.replace(NAMESPACE, "").replace(SERVICE_ACCOUNT, "").contains(['{', '}']) {
            return Err(PatternError::Brace);
        }
        if count(NAMESPACE) > 1 || count(SERVICE_ACCOUNT) > 1 {
            return Err(PatternError::Repeated);
        }
        if count(NAMESPACE) + count(SERVICE_ACCOUNT) == 0 {
            return Ok(Self(text.to_ascii_lowercase()));
        }

        // Names of namespaces contain neither "." nor "_", and those of service accounts no "_".
        let after = text.strip_prefix(NAMESPACE).ok_or(PatternError::NamespaceFirst)?;
        if !(after.is_empty() || after.starts_with(['.', '_'])) {
            return Err(PatternError::AfterNamespace);
        }

        if let Some((_, after)) = after.split_once(SERVICE_ACCOUNT)
            && !(after.is_empty() || after.starts_with('_'))
        {
            return Err(PatternError::AfterServiceAccount);
        }

        if text.strip_suffix('*').unwrap_or(text).contains('*') {
            return Err(PatternError::Star);
        }

        let lower = text.to_ascii_lowercase();
        Ok(Self(lower.replace(&SERVICE_ACCOUNT.to_ascii_lowercase(), SERVICE_ACCOUNT)))
    }

    /// Whether it names one AppRole.
    pub(super) fn is_name(&self) -> bool {
        !self.0.contains(['*', '{'])
    }

    pub(super) fn is_annotation(&self) -> bool {
        self.0 == ANNOTATION
    }

    /// `role` is in lower case.
    pub(super) fn matches(&self, role: &str, namespace: &str, service_account: &str) -> bool {
        let Some(pattern) = self.0.strip_prefix(NAMESPACE) else { return matches(&self.0, role) };
        let Some(rest) = role.strip_prefix(namespace) else { return false };
        let Some((between, pattern)) = pattern.split_once(SERVICE_ACCOUNT) else { return matches(pattern, rest) };
        let rest = rest.strip_prefix(between).and_then(|rest| rest.strip_prefix(service_account));
        rest.is_some_and(|rest| matches(pattern, rest))
    }
}
