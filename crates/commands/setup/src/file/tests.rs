use super::*;

const START: &str = "installation:\n  name: a\n  id: auth_approle_1\n  namespace: b\n  store: c\n";

fn read(bytes: &[u8]) -> Result<File, String> {
    Draft::parse(bytes)?.finish("a.yaml").map_err(|failure| failure.message)
}

#[test]
fn is_read_as_people_save_it() {
    let text = format!(
        "{START}  applications:\n    007:\n      on: # no paths\n    empty:\n  teams:\nfullnameOverride: 2024\n"
    );
    let clean = read(text.as_bytes()).unwrap();
    assert!(clean.installation.lists("007", "on") && &*clean.service == "2024" && &*clean.account == "2024");

    let marked = format!("\u{feff}---\r\n{}", text.replace('\n', "\r\n"));
    let wide: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [marked.as_bytes(), &wide, text.trim_end().as_bytes(), &[text.as_bytes(), b"# caf\xe9"].concat()] {
        assert_eq!(read(bytes).unwrap().installation, clean.installation);
    }
    assert!(read(&wide[2..]).err().unwrap().contains("UTF-16"));
}

#[test]
fn an_error_names_its_line() {
    for (rest, words, line) in [
        ("  applications:\n    shop: {web: {}}\n    shop: {db: {}}\n", "duplicate", 8),
        ("  teams: {}\ninstallation: {}\n", "duplicate", 7),
        ("  sharesStore:\u{a0}true\n  teams: {}\n", "no-break space", 6),
        ("  application: {}\n", "unknown field", 6),
        ("  applications:\n    shop:\n      web: {raed: [a]}\n", "unknown field", 8),
        ("  applications:\n    shop.x: {}\n", "not a Kubernetes name", 7),
        ("  applications:\n    shop: {Web: {}}\n", "not a Kubernetes name", 7),
        ("  applications:\n    shop: {web: {read: ['a\" {} path \"*']}}\n", "not a path", 7),
        ("  applications:\n    shop: {web: {read: [secret/+/a]}}\n", "not a path", 7),
        ("  applications:\n    shop: {web: {read: ['*']}}\n", "not a path", 7),
        ("  applications:\n    shop: {web: {read: [a/../b]}}\n", "not a path", 7),
        ("  applications:\n    shop: {web: {issue: [sys/policies/acl/a]}}\n", "MOUNT/issue/ROLE", 7),
        ("  teams:\n    red--1: {login: approle}\n", "two hyphens", 7),
        ("  teams:\n    data: {login: approle}\n", "a team's name", 7),
        ("  teams:\n    red: {}\n", "login", 7),
        ("  teams:\n    'on': {login: approle}\n    no: {login: approle}\n", "requires quoting", 8),
        ("  teams:\n    '007': {login: approle}\n    010: {login: approle}\n", "requires quoting", 8),
        ("  teams:\n    red: {login: approle, groupPrefix: 'a b'}\n", "prefix of a group", 7),
    ] {
        let error = read(format!("{START}{rest}").as_bytes()).err().unwrap();
        assert!(error.contains(words) && error.contains(&format!("line {line}")), "{rest}: {error}");
    }
}

#[test]
fn nothing_has_a_default() {
    for key in ["name", "id", "namespace", "store"] {
        let text = START.replace(&format!("  {key}:"), "  # ");
        assert!(read(text.as_bytes()).err().unwrap().contains(&format!("installation.{key} is missing")));
    }
    assert!(read(b"").err().unwrap().contains("is missing"));
}

#[test]
fn an_error_quotes_no_other_line() {
    let error = read(b"token: swordfish\n  a: [").err().unwrap();

    assert!(!error.contains("swordfish"), "{error}");
}

#[test]
fn an_edit_keeps_the_other_lines() {
    let old = "# mine\r\nvault: {addr: a}  # Slack #platform\r\ninstallation:\r\n    id: old\r\n    # why\r\n    name: a # ours\r\n\r\n# next\r\nz: 1";
    let draft = Draft::parse(old.as_bytes()).unwrap();
    let installation = Installation {
        id: "new".to_owned(),
        namespace: "no".parse().unwrap(),
        store: "007".parse().unwrap(),
        ..draft.installation.clone()
    };

    let expected = old
        .replace("id: old", "id: new")
        .replace("# ours\r\n", "# ours\r\n    namespace: \"no\"\r\n    store: \"007\"\r\n")
        + "\r\n";
    assert_eq!(write::with_installation(&draft, &installation, "a").unwrap(), expected);

    let json = Draft::parse(br#"{"z": 1}"#).unwrap();
    assert!(write::with_installation(&json, &installation, "a").unwrap_err().message.contains("cannot edit a"));
}
