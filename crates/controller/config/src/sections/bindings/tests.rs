use std::fs;

use super::files::MAX_BYTES;
use super::*;

const GOOD: &str = "bindings:\n  - {name: teams, approles: ['{namespace}.*'], namespaces: ['team-*']}\n";

fn read(files: &[(&str, &[u8])]) -> Result<Rules, String> {
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in files {
        fs::write(dir.path().join(name), content).unwrap();
    }
    let files = BindingFiles { path: dir.path().to_owned(), enforce: true };
    files.load().map_err(|error| error.to_string().replace(&dir.path().display().to_string(), "DIR"))
}

/// A binding with this value of `secretID`.
fn limited(limits: &str) -> String {
    GOOD.replace("}\n", &format!(", secretID: {limits}}}\n"))
}

#[test]
fn limits_are_read() {
    let text = limited("{ttl: 5m, numUses: 2, cidrs: [pod, 10.0.0.0/8], tokenCIDRs: [pod]}");
    let rules = read(&[("a.yaml", text.as_bytes())]).unwrap();
    let role = domain::ids::RoleName::parse("team-a.web").unwrap();
    let terms = rules.terms("team-a", "web", &role, &["10.0.0.1".parse().unwrap()]).unwrap();
    assert_eq!((terms.limits.ttl, terms.limits.num_uses), (Some(300), Some(2)));
    assert_eq!(terms.limits.cidrs, ["10.0.0.1/32", "10.0.0.0/8"]);
    assert_eq!(terms.limits.token_cidrs, ["10.0.0.1/32"]);
}

fn problem(yaml: &str) -> String {
    read(&[("a.yaml", yaml.as_bytes())]).unwrap_err()
}

#[test]
fn files_are_read_as_people_save_them() {
    let utf16: Vec<u8> = format!("\u{feff}{GOOD}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in
        [GOOD.as_bytes(), GOOD.replace('\n', "\r\n").as_bytes(), format!("\u{feff}{GOOD}").as_bytes(), &utf16]
    {
        let rules = read(&[("a.yaml", content), (".hidden.yaml", b"x"), ("README.md", b"x")]).unwrap();
        assert!(rules.is_enforced() && rules.count() == 1);
    }
}

#[test]
fn files_apply_in_the_order_of_their_names() {
    let named = |name: &str| GOOD.replace("teams", name);
    let rules = read(&[("b.yaml", named("b").as_bytes()), ("a.yaml", named("a").as_bytes())]).unwrap();
    let Rules::Enforced(bindings) = rules else { panic!("not enforced") };
    assert_eq!(bindings.names().collect::<Vec<_>>(), ["a", "b"]);
}

#[test]
fn each_error_names_its_line() {
    for (yaml, expected) in [
        ("", "a.yaml: has no key \"bindings\""),
        ("bindings:\n", "a.yaml:1: bindings must be a list"),
        ("bindings: []\n", "DIR: no bindings. Add a"),
        ("binding: []\n", "a.yaml:1: binding is an unknown key"),
        ("bindings:\n\t- name: a\n", "a.yaml:2: is indented with a tab"),
        (&GOOD.replace("namespaces", "namespace"), "a.yaml:2: namespace is an unknown key"),
        (&GOOD.replace("['team-*']", "team-*"), "a.yaml:2: namespaces must be a non-empty list"),
        (&GOOD.replace("['team-*']", "[]"), "a.yaml:2: namespaces must be a non-empty list"),
        (&GOOD.replace("team-*", "~^team-"), "there are no regular expressions"),
        (&GOOD.replace("{namespace}.*", "{namespace}-*"), "a.yaml:2: {namespace}-* needs"),
        (&GOOD.replace("name: teams, ", ""), "a.yaml:2: a binding needs a name"),
        (&GOOD.replace("name: teams", "name: teams, name: x"), "a.yaml:2: name is set twice"),
        (&format!("{GOOD}---\n{GOOD}"), "more than one YAML document"),
        (&GOOD.replace("teams", "a, authenticated: yes"), "a.yaml:2: authenticated must be true or false"),
        (&GOOD.replace("teams", "a, authenticated: "), "a.yaml:2: authenticated must be true or false"),
        (&GOOD.replace("teams", "a, namespaceLabels: {}"), "a.yaml:2: namespaceLabels must have one label"),
        (&GOOD.replace("teams", "a, namespaceLabels: {tenant: 'a*'}"), "a.yaml:2: tenant must be the whole value"),
        (&limited("5m"), "a.yaml:2: secretID must have one or more of the keys"),
        (&limited("{ttl: 59s}"), "a.yaml:2: secretID.ttl must be a duration of at least 60s"),
        (&limited("{numUses: 0}"), "a.yaml:2: secretID.numUses must be an integer of at least 1"),
        (&limited("{cidrs: []}"), "a.yaml:2: secretID.cidrs must be a non-empty list, such as [pod]"),
        (&limited("{tokenCIDRs: [10.0.0.1]}"), "a.yaml:2: secretID.tokenCIDRs has an item that is neither"),
        (&limited("{ttl: 5m, ttl: 6m}"), "a.yaml:2: secretID.ttl is set twice"),
        (&limited("{uses: 1}"), "a.yaml:2: secretID.uses is an unknown key"),
    ] {
        let problem = problem(yaml);
        assert!(problem.contains(expected), "{yaml}\n{problem}\n{expected}");
    }

    let twice = read(&[("a.yaml", GOOD.as_bytes()), ("b.yaml", GOOD.as_bytes())]).unwrap_err();
    assert!(twice.contains("b.yaml:2") && twice.contains("which a.yaml already uses"), "{twice}");
}

#[test]
fn what_is_missing_or_too_large_is_an_error() {
    let files = BindingFiles { path: "/nowhere/bindings".into(), enforce: true };
    assert!(files.load().unwrap_err().to_string().contains("/nowhere/bindings: "));
    let large = vec![b'#'; MAX_BYTES / 2 + 1];
    assert!(read(&[("a.yaml", &large), ("b.yaml", &large)]).unwrap_err().contains("more than 1048576 bytes"));
}

#[test]
fn limits_that_cannot_work_get_a_warning() {
    let warnings = |limits: &str| {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), limited(limits)).unwrap();
        let files = BindingFiles { path: file.path().to_owned(), enforce: true };
        files.load_with_warnings(&WrappingTtl::parse("2m").unwrap()).unwrap().1
    };

    for (limits, expected) in [
        ("{ttl: 119s}", "the binding \"teams\" has a secretID.ttl of 119s, shorter than vault.wrappingTTL (2m)"),
        ("{}", "the binding \"teams\" has an empty secretID"),
    ] {
        let warnings = warnings(limits);
        assert!(matches!(&warnings[..], [warning] if warning.contains(expected)), "{warnings:?}");
    }

    assert!(warnings("{ttl: 120s}").is_empty() && warnings("{numUses: 1}").is_empty());
}

#[test]
fn alias_never_gets_the_value_of_another_anchor() {
    let yaml = "bindings:
  - {name: a, approles: [a], namespaces: &own [team-a]}
  - {name: b, approles: [b], namespaces: &own [team-b]}
  - {name: b-admin, approles: [b-admin], namespaces: *own}
  - {name: public, approles: [public], namespaces: &all ['*']}
";
    assert!(problem(yaml).contains("a.yaml:3: has an alias of an anchor that is defined twice"));
}
