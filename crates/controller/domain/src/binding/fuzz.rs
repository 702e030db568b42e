//! Fuzz targets for the patterns of bindings. An input is a pattern, a space, and a name.

use super::{Pattern, RolePattern};
use crate::pod_name::is_namespace;

/// The reference tracks each prefix of `name` that the pattern so far can match.
fn matches(pattern: &[u8], name: &[u8]) -> bool {
    let ends = pattern.iter().fold(vec![0], |ends: Vec<usize>, byte| match (byte, ends.first()) {
        (b'*', Some(first)) => (*first..=name.len()).collect(),
        _ => ends.into_iter().filter(|end| name.get(*end) == Some(byte)).map(|end| end + 1).collect(),
    });
    ends.contains(&name.len())
}

#[test]
fn pattern() {
    fuzzing::text(&["team-* team-a", "*a*ab*b aabb", "web web"], |input| {
        let (pattern, name) = input.split_once(' ')?;
        let is_match = Pattern::new(pattern).matches(name);
        assert_eq!(is_match, matches(pattern.as_bytes(), name.as_bytes()));
        is_match.then_some(())
    });
}

/// A pattern with placeholders gives an AppRole to at most one namespace.
#[test]
fn role_pattern() {
    fuzzing::text(
        &["{namespace}.* team-a.web", "{namespace}_{serviceAccount}_* a-b_web_x", "{namespace} a"],
        |input| {
            let (text, role) = input.split_once(' ').filter(|(text, _)| text.contains("{namespace}"))?;
            let pattern = RolePattern::parse(text).ok()?;
            let namespaces = (0..=role.len()).filter_map(|end| role.get(..end)).filter(|name| is_namespace(name));
            let owners = namespaces.filter(|namespace| pattern.matches(role, namespace, "web")).count();
            assert!(owners <= 1);
            (owners == 1).then_some(())
        },
    );
}
