//! Writes and compares the rules of Vault's policies.

use std::collections::BTreeSet;

pub(crate) fn path(name: &str) -> String {
    format!("sys/policies/acl/{name}")
}

pub(crate) fn rule(path: &str, capabilities: &[&str]) -> String {
    format!("path \"{path}\" {{\n  capabilities = {capabilities:?}\n}}\n")
}

/// Returns each rule on one line, in one form. Comments, spaces and the order of rules make no difference to Vault.
pub(crate) fn rules(policy: &str) -> BTreeSet<String> {
    let mut rules = BTreeSet::new();
    let mut rule = String::new();
    let mut depth = 0;

    for line in policy.lines() {
        let mut is_quoted = false;
        for character in line.chars() {
            match character {
                '"' => is_quoted = !is_quoted,
                _ if is_quoted => {}
                '#' => break,
                '{' => depth += 1,
                '}' => depth -= 1,
                _ if character.is_whitespace() => continue,
                _ => {}
            }

            rule.push(character);
            if character == '}' && depth == 0 && !is_quoted {
                rules.insert(std::mem::take(&mut rule));
            }
        }
    }

    rules.extend(Some(rule).filter(|rest| !rest.is_empty()));
    rules
}

/// Returns the path and the capabilities of a result of [`rules`] that has no other setting.
pub(crate) fn grant(rule: &str) -> Option<(&str, String)> {
    let (path, rest) = rule.strip_prefix("path\"")?.split_once('"')?;
    let list = rest.strip_prefix("{capabilities=[")?.strip_suffix("]}").filter(|list| !list.contains(']'))?;

    Some((path, list.replace('"', "")))
}

/// Only a final `*` is a wildcard.
pub(crate) fn matches(pattern: &str, value: &str) -> bool {
    pattern.strip_suffix('*').map_or(value == pattern, |start| value.starts_with(start))
}

/// Returns a line for each rule that goes or comes.
pub(crate) fn differences(old: &str, new: &str) -> Vec<String> {
    let old = rules(old);
    let new = rules(new);
    let line = |sign: char, rule: &String| match grant(rule) {
        Some((path, capabilities)) => format!("{sign} {capabilities} {path}"),
        None => format!("{sign} {}", rule.replacen("path\"", "path \"", 1)),
    };

    old.difference(&new).map(|rule| line('-', rule)).chain(new.difference(&old).map(|rule| line('+', rule))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_meaning_counts() {
        let ours = rule("a/{{b}}", &["read"]) + &rule("c d", &["read", "list"]);
        let same = "# note\npath \"c d\" { capabilities = [\"read\", \"list\"] } # }\r\npath \"a/{{b}}\"{capabilities=[\"read\"]}";
        assert_eq!(differences(same, &ours), [""; 0]);

        assert_eq!(differences(&same.replace("c d", "cd"), &ours), ["- read,list cd", "+ read,list c d"]);
        assert_eq!(differences(&format!("{ours}name = \"x\""), &ours), ["- name=\"x\""]);
    }

    #[test]
    fn a_rule_with_another_setting_is_no_grant() {
        let rules = rules("path \"a\" { capabilities = [\"read\"]\n required_parameters = [\"b\"] }");

        assert_eq!(grant(rules.first().unwrap()), None);
    }
}
