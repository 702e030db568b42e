//! Replaces environment variables in configuration values, exactly as `os.ExpandEnv` of the Go version does.
//!
//! Values are expanded after the YAML is parsed, so that the content of a variable cannot become YAML.

/// Replaces `$NAME` and `${NAME}` with what `lookup` returns. An unset variable becomes an empty text.
///
/// As in the Go version, a literal `$` before a letter cannot be written. A `$` at the end, or before a character that
/// cannot start a name, stays: regular expressions such as `^team-.*$` need that.
pub(crate) fn expand(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(dollar) = rest.find('$') {
        let before = &rest[..dollar];
        let after = &rest[dollar + 1..];
        out.push_str(before);

        if after.is_empty() {
            rest = "$";
            break;
        }

        let (name, width) = shell_name(after);
        match (name, width) {
            ("", 0) => out.push('$'),
            // Go drops invalid syntax (`${}`, `${` without an end).
            ("", _) => {}
            (name, _) => out.push_str(&lookup(name).unwrap_or_default()),
        }

        rest = &after[width..];
    }

    out.push_str(rest);
    out
}

/// Whether the controller would replace a part of `text` with an environment variable.
pub fn has_variable(text: &str) -> bool {
    expand(text, &|_| None) != text
}

/// The name at the start of `text`, and the length of the whole expression in bytes. `text` is not empty.
fn shell_name(text: &str) -> (&str, usize) {
    let bytes = text.as_bytes();
    if bytes[0] == b'{' {
        if bytes.len() > 2 && is_special(bytes[1]) && bytes[2] == b'}' {
            return (&text[1..2], 3);
        }

        return match text.find('}') {
            Some(1) => ("", 2),
            Some(end) => (&text[1..end], end + 1),
            None => ("", 1),
        };
    }

    if is_special(bytes[0]) {
        return (&text[..1], 1);
    }

    let end = bytes.iter().position(|&byte| byte != b'_' && !byte.is_ascii_alphanumeric()).unwrap_or(bytes.len());
    (&text[..end], end)
}

/// One-character variables of the shell (`$$`, `$1`, `$?`, ...).
fn is_special(byte: u8) -> bool {
    matches!(byte, b'*' | b'#' | b'$' | b'@' | b'!' | b'?' | b'-' | b'0'..=b'9')
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn env(name: &str) -> Option<String> {
        match name {
            "HOME" => Some("/root".to_owned()),
            "H" => Some("h".to_owned()),
            "a b" => Some("spaced".to_owned()),
            "*" => Some("star".to_owned()),
            "1" => Some("one".to_owned()),
            "$" => Some("pid".to_owned()),
            "NESTED" => Some("$HOME".to_owned()),
            _ => None,
        }
    }

    /// The table of Go's os/env_test.go, and cases from configuration files.
    #[test]
    fn expands_as_go_does() {
        for (input, want) in [
            ("", ""),
            ("$*", "star"),
            ("$$", "pid"),
            ("${*}", "star"),
            ("$1", "one"),
            ("${1}", "one"),
            ("now is the time", "now is the time"),
            ("$HOME", "/root"),
            ("$home_1", ""),
            ("${HOME}", "/root"),
            ("${H}OME", "hOME"),
            ("A$$$#$1$H$home_1*B", "ApidoneH*B".replace('H', "h").as_str()),
            ("start$+middle$^end$", "start$+middle$^end$"),
            ("mixed$|bag$$$", "mixed$|bagpid$"),
            ("$", "$"),
            ("$}", "$}"),
            ("${", ""),
            ("${}", ""),
            ("a${}b", "ab"),
            ("a${b", "ab"),
            ("${a b}", "spaced"),
            ("$unset!", "!"),
            ("$é", "$é"),
            ("${é}x", "x"),
            ("~^(team|prod)-.*$", "~^(team|prod)-.*$"),
            ("~^a$|^b$", "~^a$|^b$"),
            ("$NESTED", "$HOME"),
        ] {
            assert_eq!(expand(input, &env), want, "{input:?}");
        }
    }

    /// Go's `os.Expand`, translated line by line, to compare with.
    fn go_expand(s: &[u8], lookup: &dyn Fn(&str) -> Option<String>) -> Vec<u8> {
        fn name(s: &[u8]) -> (&[u8], usize) {
            if s[0] == b'{' {
                if s.len() > 2 && b"*#$@!?-0123456789".contains(&s[1]) && s[2] == b'}' {
                    return (&s[1..2], 3);
                }

                for i in 1..s.len() {
                    if s[i] == b'}' {
                        return if i == 1 { (b"", 2) } else { (&s[1..i], i + 1) };
                    }
                }

                return (b"", 1);
            }

            if b"*#$@!?-0123456789".contains(&s[0]) {
                return (&s[..1], 1);
            }

            let mut i = 0;
            while i < s.len() && (s[i] == b'_' || s[i].is_ascii_alphanumeric()) {
                i += 1;
            }

            (&s[..i], i)
        }

        let mut out = Vec::new();
        let mut i = 0;
        let mut j = 0;
        while j < s.len() {
            if s[j] == b'$' && j + 1 < s.len() {
                out.extend_from_slice(&s[i..j]);
                let (n, w) = name(&s[j + 1..]);
                if n.is_empty() && w == 0 {
                    out.push(s[j]);
                } else if !n.is_empty() {
                    let n = std::str::from_utf8(n).unwrap();
                    out.extend_from_slice(lookup(n).unwrap_or_default().as_bytes());
                }

                j += w;
                i = j + 1;
            }

            j += 1;
        }

        out.extend_from_slice(&s[i..]);
        out
    }

    mod fuzz {
        use super::{expand, go_expand};

        #[test]
        fn expansion() {
            let lookup = |name: &str| (!name.starts_with('_')).then(|| format!("<${name}>"));
            fuzzing::text(&["a${HOME}b$USER_1-$_x", "${*}$$${}${é ^a$"], |text| {
                assert_eq!(expand(text, &lookup).into_bytes(), go_expand(text.as_bytes(), &lookup));
                Some(())
            });
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]
        #[test]
        fn agrees_with_the_model(text in "[$\\{\\}aH1*_ é|-]{0,16}") {
            let lookup = |name: &str| (!name.starts_with('_')).then(|| format!("<{name}>"));
            prop_assert_eq!(expand(&text, &lookup).into_bytes(), go_expand(text.as_bytes(), &lookup));
        }
    }
}
