//! Checks names that become part of a URL path or a header, so that no name can redirect a request.

/// What [`mount_path`] accepts, for messages.
pub(crate) const MOUNT_ACCEPTED: &str = "must be a mount path such as \"pki\" or \"team/pki\": no spaces, no empty, \".\" or \"..\" parts, none of ? # % \\";

/// What [`is_dns_label`] accepts, for messages.
pub const LABEL_ACCEPTED: &str =
    "a to z, 0 to 9 and '-', at most 63 characters, starting and ending with a letter or digit";

/// The path of a Vault mount or namespace without leading and trailing slashes; `None` if it is invalid.
pub(crate) fn mount_path(text: &str) -> Option<String> {
    let path = text.trim_matches('/');
    let is_valid_part = |part: &str| {
        !matches!(part, "" | "." | "..")
            && part.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#%\\".contains(&byte))
    };
    path.split('/').all(is_valid_part).then(|| path.to_owned())
}

/// Whether `text` is a single path segment, such as the name of a Vault role.
pub(crate) fn is_segment(text: &str) -> bool {
    !text.contains('/') && mount_path(text).is_some()
}

/// Whether `text` is an RFC 1123 label: the name of a namespace or service.
pub fn is_dns_label(text: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    (1..=63).contains(&text.len()) && text.bytes().all(inner) && !text.starts_with('-') && !text.ends_with('-')
}

/// Whether the API server accepts `text` as the key of a label.
pub(crate) fn is_label_key(text: &str) -> bool {
    let is_domain = |prefix: &str| prefix.len() <= 253 && prefix.split('.').all(is_dns_label);
    let (has_valid_prefix, name) =
        text.split_once('/').map_or((true, text), |(prefix, name)| (is_domain(prefix), name));
    has_valid_prefix && !name.is_empty() && is_label_value(name)
}

/// Whether the API server accepts `text` as the value of a label.
pub(crate) fn is_label_value(text: &str) -> bool {
    const INNER: [char; 3] = ['-', '_', '.'];
    text.len() <= 63
        && text.chars().all(|c| c.is_ascii_alphanumeric() || INNER.contains(&c))
        && text.trim_matches(INNER) == text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_paths() {
        for (text, want) in [
            ("pki", Some("pki")),
            ("/team/pki/", Some("team/pki")),
            ("a.b_c-d", Some("a.b_c-d")),
            ("", None),
            ("/", None),
            ("a//b", None),
            ("..", None),
            ("a/../b", None),
            ("a/./b", None),
            ("a b", None),
            ("a%2f..", None),
            ("a?b", None),
            ("a#b", None),
            ("a\\b", None),
            ("a\nb", None),
            ("é", None),
        ] {
            assert_eq!(mount_path(text).as_deref(), want, "{text:?}");
        }

        assert!(is_segment("role-1") && !is_segment("a/b") && !is_segment(""));
    }

    #[test]
    fn labels() {
        for text in ["a", "0", "kube-system", &"a".repeat(63)] {
            assert!(is_dns_label(text), "{text}");
        }
        for text in ["", "-a", "a-", "A", "a.b", "a/b", "..", ".*", &"a".repeat(64)] {
            assert!(!is_dns_label(text), "{text}");
        }
    }
}
