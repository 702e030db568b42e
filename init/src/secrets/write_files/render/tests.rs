use super::*;
use crate::secrets::plan::tests::lines::plan;

/// Renders one secret for each source.
fn rendered(files: &str, env: &str, secrets: &[&str]) -> Result<Trees, String> {
    let values: Vec<_> = secrets.iter().map(|json| Values::parse(json).unwrap()).collect();
    let answers: Vec<_> = values.iter().enumerate().collect();
    render(&plan(files, env).unwrap(), &answers, &Trees::default()).map_err(|failure| failure.what)
}

fn shown(tree: &Tree) -> Vec<String> {
    tree.iter().map(|(path, file)| format!("{path} {:o} {}", file.mode, file.content.escape_ascii())).collect()
}

#[test]
fn each_kind_of_entry_is_rendered() {
    let files = "key=kv/a#k\njson=kv/a format=json\ndir/=kv/b decode=base64 mode=0440";
    let env = "app/A=kv/a#k\nweb/B=kv/b#y decode=base64\napp/N=kv/a#n";
    let trees = rendered(files, env, &[r#"{"k":"v\n","n":1}"#, r#"{"x":"AP\r\n8=\n","y":"aGk"}"#]).unwrap();
    let json = r#"json 444 {\"k\":\"v\\n\",\"n\":1}"#;
    assert_eq!(shown(&trees.files), [r"dir/x 440 \x00\xff", "dir/y 440 hi", json, r"key 444 v\n"]);
    let kubelet = r"kubelet 444 VAULT_LINE_1=\'true\' # \\\nVAULT_NEEDS_KUBELET_1_35=\'true\'\n";
    assert_eq!(shown(&trees.env), [r"app.env 444 A=\'v\n\'\nN=\'1\'\n", kubelet, r"web.env 444 B=\'hi\'\n"]);
}

#[test]
fn encoding_follows_the_decoding() {
    let files = "a=kv/a#k decode=base64 encode=url\nb=kv/a format=env\nc=kv/a format=properties";
    let trees = rendered(files, "app/A=kv/a#k encode=json decode=base64", &[r#"{"k":"Jw=="}"#]).unwrap();
    assert_eq!(shown(&trees.files), ["a 444 %27", r"b 444 k=\'Jw==\'\n", r"c 444 k=Jw\\=\\=\n"]);
    assert_eq!(*trees.env["app.env"].content, b"A='\\u0027'\n");
}

#[test]
fn other_sources_come_from_the_current_files() {
    let files = "a/=kv/a\nab=kv/b#k decode=base64 mode=0400\nb/=kv/b";
    let env = "app/A=kv/a#k\napp/B=kv/b#k decode=base64";

    let (b, new) = (r#"{"k":"YQpi"}"#, r#"{"k":"2","new":"2"}"#);
    let current = rendered(files, env, &[r#"{"k":"1","old":"1"}"#, b]).unwrap();
    let (plan, values) = (plan(files, env).unwrap(), Values::parse(new).unwrap());
    let updated = render(&plan, &[(0, &values)], &current).ok().unwrap();
    let expected = rendered(files, env, &[new, b]).unwrap();
    assert_eq!((shown(&updated.files), shown(&updated.env)), (shown(&expected.files), shown(&expected.env)));
    assert!(render(&plan, &[(0, &values)], &Trees::default()).err().unwrap().what.contains("file ab from kv/b#k"));
}

#[test]
fn countdown_alone_changes_no_file() {
    let files = "json=db/a format=json\ndir/=db/a";
    let current = rendered(files, "", &[r#"{"password":"one","ttl":60}"#]).unwrap();
    let changes = |json, counts_down| {
        let values = Values { counts_down, ..Values::parse(json).unwrap() };
        let new = render(&plan(files, "").unwrap(), &[(0, &values)], &current).ok().unwrap();
        new.files.iter().filter(|(path, file)| current.files[*path].content != file.content).count()
    };

    assert_eq!(changes(r#"{"password":"one","ttl":59}"#, true), 0);
    assert_eq!(changes(r#"{"password":"two","ttl":59}"#, true), 3);
    assert_eq!(changes(r#"{"password":"one","ttl":59}"#, false), 2, "in KV, `ttl` is data");
}

#[test]
fn error_names_the_reference_and_no_value() {
    let secret = r#"{"../x":"CANARY","a b":"CANARY'"}"#;
    for (files, env, expected) in [
        ("a=kv/a#k", "", "the file a from kv/a#k: the secret has no such key. Use one of its keys: ../x, a%20b."),
        ("a=kv/a#k#3", "", "For a version, write PATH?version=3#KEY"),
        ("a/=kv/a", "", r#"the directory a/ from kv/a: the key "../x" is not a valid file name"#),
        ("a=kv/a#a%20b decode=base64", "", "the file a from kv/a#a%20b: the value is not base64"),
        ("", "app/A=kv/a#a%20b", "the variable app/A from kv/a#a%20b: the value has a character that the kubelet"),
    ] {
        let error = rendered(files, env, &[secret]).err().unwrap();
        assert!(error.contains(expected) && !error.contains("CANARY"), "{error}");
    }

    assert!(rendered("a/=kv/a", "", &["{}"]).err().unwrap().contains("no keys"));
}

#[test]
fn key_must_be_a_plain_file_name() {
    for key in ["", ".", "..", "..data", "a/b", "/a", r"a\u0000", &"x".repeat(256)] {
        let error = rendered("a/=kv/a", "", &[&format!(r#"{{"{key}":"v"}}"#)]).err().unwrap();
        assert!(error.contains("not a valid file name"), "{key}");
    }
}

#[test]
fn size_and_number_of_files_are_limited() {
    let keys = |count| format!("{{{}}}", (0..count).map(|n| format!(r#""{n}":1"#)).collect::<Vec<_>>().join(","));
    assert!(rendered("a/=kv/a", "", &[&keys(FILES_MAX)]).is_ok());
    assert!(rendered("a/=kv/a", "", &[&keys(FILES_MAX + 1)]).err().unwrap().contains("more than 1024 files"));
    assert!(rendered("a=kv/a#k", "", &[&keys(FILES_MAX)]).err().unwrap().contains("(and more)."));

    let large = format!(r#"{{"k":"{}"}}"#, "x".repeat(TOTAL_BYTES_MAX / 128));
    let copies = |count| (0..count).map(|n| format!("{n}=kv/a#k\n")).collect::<String>();
    assert!(rendered(&copies(128), "", &[&large]).is_ok());
    assert!(rendered(&copies(129), "", &[&large]).err().unwrap().contains("more than 8 MiB"));
}
