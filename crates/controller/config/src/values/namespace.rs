//! `kubernetes.watchNamespace`: a name, which must match completely, or `~` and a regular expression, which may match
//! anywhere in the name. Neither depends on letter case.

use regex::Regex;

use super::names::{LABEL_ACCEPTED, is_dns_label};

/// A class such as `\w` or `[^a]` covers much of Unicode, and costs time and memory before the library's own limit applies.
const MAX_CLASSES: usize = 256;

/// The namespaces whose pods are served.
#[derive(Clone, Debug)]
pub enum WatchNamespace {
    /// One namespace, in lower case. Only this one is watched, so a Role in it is sufficient.
    Exact(String),
    /// All namespaces whose name matches. The whole cluster is watched.
    Pattern(Regex),
}

/// Never repeats the value, as regex's own error would.
#[derive(Debug, thiserror::Error)]
pub enum NamespaceError {
    #[error("must be the name of a namespace ({LABEL_ACCEPTED}), or \"~\" and a regular expression")]
    Name,
    #[error("must be \"~\" and a regular expression in RE2 syntax: {0}")]
    Pattern(String),
}

impl WatchNamespace {
    /// Reads `name` or `~expression`.
    pub fn parse(text: &str) -> Result<Self, NamespaceError> {
        let Some(pattern) = text.strip_prefix('~') else {
            let name = text.to_lowercase();
            return if is_dns_label(&name) { Ok(Self::Exact(name)) } else { Err(NamespaceError::Name) };
        };

        let pattern = quote_literals(pattern);
        if classes(&pattern) > MAX_CLASSES {
            return Err(NamespaceError::Pattern(format!("it has more than {MAX_CLASSES} character classes")));
        }

        // The Go version uses the same prefix: the flag applies to every branch of the expression.
        Regex::new(&format!("(?i){pattern}"))
            .map(Self::Pattern)
            .map_err(|error| NamespaceError::Pattern(reason(&error).to_string()))
    }

    pub fn matches(&self, namespace: &str) -> bool {
        match self {
            Self::Exact(name) => namespace.eq_ignore_ascii_case(name),
            Self::Pattern(pattern) => pattern.is_match(namespace),
        }
    }

    /// The namespace, if only one is watched.
    pub fn exact(&self) -> Option<&str> {
        match self {
            Self::Exact(name) => Some(name),
            Self::Pattern(_) => None,
        }
    }
}

fn classes(pattern: &str) -> usize {
    let is_class =
        |pair: &&[u8]| matches!(pair, [b'[', _] | [b'\\', b'd' | b'D' | b'p' | b'P' | b's' | b'S' | b'w' | b'W']);
    pattern.as_bytes().windows(2).filter(is_class).count()
}

/// Replaces `\Q...\E`, which RE2 supports and the regex crate does not.
fn quote_literals(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some(slash) = rest.find('\\') {
        out.push_str(&rest[..slash]);
        let after = &rest[slash + 1..];
        if let Some(quoted) = after.strip_prefix('Q') {
            let (literal, tail) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            out.push_str(&regex::escape(literal));
            rest = tail;
        } else {
            // Copy the escaped character, so that `\\Q` is not read as `\Q`.
            let width = after.chars().next().map_or(0, char::len_utf8);
            out.push('\\');
            out.push_str(&after[..width]);
            rest = &after[width..];
        }
    }

    out.push_str(rest);
    out
}

/// The reason without the expression, which the full message would repeat.
fn reason(error: &regex::Error) -> String {
    match error {
        regex::Error::CompiledTooBig(limit) => format!("it compiles to more than {limit} bytes"),
        error => error
            .to_string()
            .lines()
            .rev()
            .find_map(|line| line.strip_prefix("error: "))
            .unwrap_or("it cannot be parsed")
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn matches(spec: &str, namespace: &str) -> bool {
        WatchNamespace::parse(spec).unwrap().matches(namespace)
    }

    #[test]
    fn plain_is_whole_and_without_case() {
        assert!(matches("Default", "default"));
        assert!(matches("default", "Default"));
        assert!(!matches("default", "default-2"));
        assert!(!matches("default", "my-default"));
        assert_eq!(WatchNamespace::parse("DEFAULT").unwrap().exact(), Some("default"));
        assert_eq!(WatchNamespace::parse("~default").unwrap().exact(), None);
    }

    #[test]
    fn expression_is_anywhere_and_without_case() {
        assert!(matches("~def", "my-default"));
        assert!(matches("~^TEAM-", "team-a"));
        assert!(!matches("~^team-", "my-team-a"));
        assert!(matches("~A|b", "xBx") && matches("~a|B", "xax"));
        assert!(matches("~", "anything"));
        assert!(matches(r"~^\Qa-b\E$", "a-b") && !matches(r"~^\Qa.b\E$", "a-b"));
        assert!(matches(r"~^[[:alpha:]]+-\d{2}$", "team-07"));
        assert!(!matches(r"~\\Qa", "a"));
        assert!(matches("~(?-i)a", "a") && !matches("~(?-i)A", "a"));
    }

    #[test]
    fn errors_name_what_is_accepted_and_no_value() {
        for spec in ["~(", "~[z-a]", "~*", "~a{99999999}", r"~\", "a/b", "..", ".*", "-a", "my ns"] {
            let error = WatchNamespace::parse(spec).err().unwrap().to_string();
            assert!(error.contains("regular expression"), "{error}");
            assert!(!error.contains('\n'), "{error}");
        }

        let error = WatchNamespace::parse("~(canary-hunter2").err().unwrap().to_string();
        assert!(!error.contains("hunter2"), "{error}");
        assert!(error.contains("unclosed group"), "{error}");
    }

    proptest! {
        #[test]
        fn plain_equals_comparison(spec in "[a-zA-Z0-9]{1,6}", namespace in "[a-z0-9-]{1,6}") {
            let watch = WatchNamespace::parse(&spec).unwrap();
            prop_assert_eq!(watch.matches(&namespace), spec.to_lowercase() == namespace);
            prop_assert!(watch.matches(&spec.to_lowercase()));
        }

        #[test]
        fn literal_expression_equals_contains(literal in "[a-zA-Z0-9-]{0,4}", namespace in "[a-z0-9-]{1,12}") {
            let contains = namespace.contains(&literal.to_lowercase());
            let plain = WatchNamespace::parse(&format!("~{literal}")).unwrap();
            let quoted = WatchNamespace::parse(&format!("~\\Q{literal}\\E")).unwrap();
            prop_assert_eq!(plain.matches(&namespace), contains);
            prop_assert_eq!(quoted.matches(&namespace), contains);
        }
    }
}
