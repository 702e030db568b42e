use references::line::REFERENCES_MAX;

use super::{Contents, MOUNTED, Mounted};
use crate::secrets::plan::read;
use crate::secrets::read_vault::values::Values;
use crate::secrets::tree::Tree;
use crate::secrets::write_files::render::{Trees, render};
use crate::variables::Command;

/// Everything that has a meaning in some format.
const HOSTILE: &str = "a\"b'c\\d\ne: ${vault:kv/other#k} <&> é\u{85}#";

/// Resolves `secret/a`. Each path in Vault has the key `k` with this value.
fn resolved(description: &str, contents: Contents<'_>, value: &str) -> Result<Trees, String> {
    resolved_with(("", ""), description, contents, value)
}

pub(super) fn resolved_with(
    variable: (&str, &str),
    description: &str,
    contents: Contents<'_>,
    value: &str,
) -> Result<Trees, String> {
    let variables = [("POD_OBJECTS", description), ("SECRET_RESOLVE", "secret/a"), variable];
    let plan = read(&Mounted::new(contents).get(&variables), Command::Init).map_err(|e| e.what)?.unwrap();
    let values = Values::parse(&serde_json::json!({"k": value}).to_string()).unwrap();
    let answers: Vec<_> = (0..plan.sources.len()).map(|source| (source, &values)).collect();
    render(&plan, &answers, &Trees::default()).map_err(|failure| failure.what)
}

/// The copy of a file with this text.
fn file(text: &str, value: &str) -> Result<String, String> {
    named_file("f", text, value)
}

fn named_file(name: &str, text: &str, value: &str) -> Result<String, String> {
    let trees = resolved(MOUNTED, &[(&format!("secret/a/{name}"), text.as_bytes())], value)?;
    Ok(String::from_utf8(trees.copies[0][name].content.to_vec()).unwrap())
}

/// The variables of the container `app`, without the lines that check the kubelet.
pub(super) fn own_lines(trees: &Trees) -> String {
    let file = str::from_utf8(&trees.env["app.env"].content).unwrap();

    file.split("VAULT_LINE_").next().unwrap().to_owned()
}

fn shown(tree: &Tree) -> Vec<String> {
    tree.iter().map(|(path, file)| format!("{path} {:o} {}", file.mode, file.content.escape_ascii())).collect()
}

#[test]
fn copy_has_the_same_names_and_modes() {
    let contents: Contents<'_> = &[
        ("secret/a/whole", b"vault:kv/a#k\n"),
        ("secret/a/text", b"\xef\xbb\xbfa=${vault:kv/a#k}\r\nb"),
        ("secret/a/binary", b"\xff\0"),
        ("secret/a/empty", b""),
        ("secret/a/..data/whole", b"the kubelet's"),
    ];

    let description = "secret/a required volume v 256\nsecret/a required volume w 493 whole ./d/p\n\
                       secret/a optional volume w 420 missing m\nmount v\nmount w d";
    let copies = resolved(description, contents, "v").unwrap().copies;
    let expected = [r"binary 400 \xff\x00", "empty 400 ", r"text 400 \xef\xbb\xbfa=v\r\nb", "whole 400 v"];
    assert_eq!(shown(&copies[0]), expected);
    assert_eq!(shown(&copies[1]), ["d/p 755 v"]);
}

#[test]
fn fs_group_can_read_the_copy() {
    let trees = resolved("fsGroup\nsecret/a required volume v 256\nmount v", &[("secret/a/f", b"a")], "v").unwrap();
    assert_eq!(shown(&trees.copies[0]), ["f 440 a"]);
}

#[test]
fn plain_value_that_no_file_holds_is_left_out() {
    let description = "container app\nenv A\nenv B\nenv C\nenv D\nsecret/a required key 0 quote\n\
                       secret/a optional key 1 missing\nsecret/a required key 2 url\nsecret/a required key 3 escape\n\
                       container other\nenv A\nsecret/a required key 0 quote";

    let contents: Contents<'_> = &[
        ("secret/a/quote", b"it's"),
        ("secret/a/url", b"p://${vault:kv/a#k encode=url}@$(B)"),
        ("secret/a/escape", b"vault::kv/a#k"),
    ];
    let env = resolved(description, contents, "'@").unwrap().env;
    assert_eq!(*env["app.env"].content, b"VAULT_KEY_2='p://%27%40@$(B)'\nVAULT_KEY_3='vault:kv/a#k'\n");
    assert_eq!(*env["other.env"].content, b"", "the kubelet needs the file");
}

#[test]
fn later_source_of_env_from_wins() {
    let description =
        "container app\nsecret/a required envFrom\nsecret/b required envFrom\nenv P\nsecret/a optional key 0 P";
    let with = |later: (&str, &[u8])| {
        resolved(description, &[("secret/a/P", b"vault:kv/a#k"), later], "default").map(|trees| own_lines(&trees))
    };

    assert_eq!(with(("secret/b/OTHER", b"a")).unwrap(), "VAULT_KEY_0='default'\n");
    assert_eq!(with(("secret/b/P", b"override")).unwrap(), "VAULT_KEY_0='override'\n");

    let contents: Contents<'_> = &[("secret/a/P", b"vault:kv/a#k"), ("secret/b/P", b"vault:kv/b#k")];
    let ignoring = resolved_with(("UNRESOLVED_REFERENCES", "ignore"), description, contents, "default");
    assert!(ignoring.err().unwrap().contains("must arrive as text"));

    assert!(with(("secret/b/P", b"it's")).unwrap_err().contains("secret/b, key P overrides an earlier source"));
}

#[test]
fn value_from_vault_is_never_searched() {
    assert_eq!(file("vault:kv/a#k", HOSTILE).unwrap(), HOSTILE);
    assert_eq!(file("[${vault:kv/a#k encode=none}]", HOSTILE).unwrap(), format!("[{HOSTILE}]"));
}

#[test]
fn json_parser_reads_the_encoded_value() {
    for text in [r#"{"a": "${vault:kv/a#k encode=json}"}"#, "{\"a\": ${vault:kv/a#k encode=json}\n}"] {
        let parsed: serde_json::Value = serde_json::from_str(&file(text, HOSTILE).unwrap()).unwrap();
        assert_eq!(parsed, serde_json::json!({"a": HOSTILE}));
    }
}

#[test]
fn shell_reads_the_encoded_value_in_any_quotes() {
    let value = format!("{HOSTILE} $(id) `id` $HOME;");
    let script = "# it's\nprintf '%s|' R \"<R>\" '<R>'".replace('R', "${vault:kv/a#k encode=shell}");
    let output = std::process::Command::new("sh").args(["-c", &file(&script, &value).unwrap()]).output().unwrap();
    assert_eq!(String::from_utf8(output.stdout).unwrap(), format!("{value}|<{value}>|<{value}>|"));
}

#[test]
fn option_file_gets_the_quotes_that_it_lacks() {
    let with = |text: &str| file(&text.replace('R', "${vault:kv/a#k encode=mysql}"), "a#'");
    assert_eq!(with("a = R\r\nb='R'\nc=\"d:R\"").unwrap(), "a = \"a#'\"\r\nb='a#\\''\nc=\"d:a#'\"");
    assert!(with("c=d:R").unwrap_err().contains("Put quotes around the whole value"));
}

#[test]
fn url_encoded_reference_gets_an_encoded_value() {
    assert_eq!(file("r://:%24%7Bvault%3Akv%2Fa%23k%7D@b", "a@'").unwrap(), "r://:a%40%27@b");
}

#[test]
fn text_after_the_key_advises_braces() {
    for text in ["vault:kv/a#k,other", "vault:kv/a#k,vault:kv/b#k"] {
        assert!(file(text, "v").unwrap_err().contains("${vault:PATH#KEY}"), "{text}");
    }
}

#[test]
fn variable_survives_a_webhook_that_merges_by_name() {
    let description = "container app\nenv A\nenv B\nsecret/a required key 0 user\nsecret/a required key 1 password";
    let with = |seen: &str, user: &[u8]| {
        let contents = [("secret/a/user", user), ("secret/a/password", b"vault:kv/a#k")];
        let trees = resolved_with(("DUPLICATE_VARIABLES", seen), description, &contents, "v")?;
        Ok::<_, String>(own_lines(&trees))
    };

    assert_eq!(with("first,last", b"").unwrap(), "VAULT_KEY_1='v'\n");
    assert_eq!(with("first,last", b"shop").unwrap(), "VAULT_KEY_0='shop'\nVAULT_KEY_1='v'\n");
    assert_eq!(with("$(DUPLICATE_VARIABLES),last", b"shop").unwrap(), "VAULT_KEY_0='shop'\nVAULT_KEY_1='v'\n");
    assert!(with("$(DUPLICATE_VARIABLES),last", b"").unwrap_err().contains("key user, as Kyverno's"));
    assert!(with("first", b"shop").unwrap_err().contains("would arrive as text"));
}

#[test]
fn special_character_in_a_file_needs_an_encoding() {
    let expected = "Cannot write the value in secret/a, key f, line 2 from kv/a#k: the format of this place is unknown, \
                    and a common one would change the value. If a shell reads the text, write ${vault:kv/a#k encode=shell}.";

    for value in ["CANARY\n", "CANARY\"", "CANARY'", "CANARY\\", "CANARY$Xy9z", "#CANARY"] {
        let error = file("a\nb=${vault:kv/a#k}", value).unwrap_err();
        assert!(error.starts_with(expected) && !error.contains("CANARY"), "{error}");
    }
}

#[test]
fn one_reference_gets_the_form_of_each_place() {
    let text = "a: \"R\"\nb: 'R'\nc: R\nd: \"p://u:R@h\"\n".replace('R', "${vault:kv/a#k encode=json}");

    let expected = "a: \"/\\\"\"\nb: '/\"'\nc: \"/\\\"\"\nd: \"p://u:%2F%22@h\"\n";
    assert_eq!(named_file("f.yaml", &text, "/\"").unwrap(), expected);
    assert_eq!(named_file("f.yaml", "a: '${vault:kv/a#k}' # b", "\n").unwrap(), "a: \"\\n\" # b");
}

/// The file of variables, for a container with the variable P and this text.
fn with_text(text: &str, options: &str, value: &str) -> Result<String, String> {
    let lines = format!("app/{}=kv/a#k{options}", if text.contains("$(P)") { "P" } else { "VAULT_REFERENCE_0_1" });
    let text = format!("app variable URL\n{text}");
    let variables = [("SECRET_ENV", lines.as_str()), ("POD_TEXT_0", &text)];

    let plan = read(&Mounted::new(&[]).get(&variables), Command::Init).map_err(|e| e.what)?.unwrap();
    let values = Values::parse(&serde_json::json!({"k": value}).to_string()).unwrap();
    let trees = render(&plan, &[(0, &values)], &Trees::default()).map_err(|failure| failure.what)?;
    Ok(String::from_utf8(trees.env["app.env"].content.to_vec()).unwrap())
}

#[test]
fn part_of_a_variable_gets_the_form_of_its_place() {
    let url = with_text("postgres://$(USER):$(VAULT_REFERENCE_0_1)@db/shop", "", "k3/Xy+9z=");
    assert_eq!(url.unwrap(), "VAULT_REFERENCE_0_1='k3%2FXy%2B9z%3D'\n");

    let error = with_text("Server=a;Password=$(VAULT_REFERENCE_0_1)", "", "CANARY;").unwrap_err();
    assert!(error.contains("${vault:kv/a#k encode=none}") && !error.contains("CANARY"), "{error}");
}

#[test]
fn variable_must_not_change_a_script_or_a_chain() {
    let with = |texts: [&str; 2], value: &str| {
        let variables = [("SECRET_ENV", "app/P=kv/a#k"), ("POD_TEXT_0", texts[0]), ("POD_TEXT_1", texts[1])];
        let plan = read(&Mounted::new(&[]).get(&variables), Command::Init).ok().flatten().unwrap();
        let values = Values::parse(&serde_json::json!({"k": value}).to_string()).unwrap();
        render(&plan, &[(0, &values)], &Trees::default()).is_ok()
    };
    let flag = "app argument 0\n--password=$(P)";

    for (texts, kept, changed) in [
        (["app words\nsh\n-c\n_", "app argument 2\nrun $(P)"], "a://b/c?d=e", "k3$Xy9z"),
        (["app words\nbash\n-ce\n--\n_", "app argument 3\nrun $(P)"], "k3", "k3$Xy9z"),
        ([flag, "app variable A\nServer=db;Password=$(P)"], "k3$X\"y", "a;b"),
        ([flag, "app variable A\n{\"p\": \"$(P)\"}"], "k3$X", "a\"b"),
        (["app variable B\napp:$(P)", "app variable A\npostgres://$(B)@db"], "k3$X", "k3/Xy"),
    ] {
        assert!(with(texts, kept) && !with(texts, changed), "{}", texts[1]);
    }

    assert!(with(["app words\nsh\nrun.sh\n$(P)", "app argument 2\n$(P)"], "k3$Xy9z"));
    assert!(with(["app words\nsh\n-c\n_\n_\n$(P)", "app argument 4\n$(P)"], "k3$Xy9z"));
}

#[test]
fn edit_may_name_the_format_of_its_file() {
    let mounted = Mounted::new(&[("secret/a/f.sh", b"A=${vault:kv/a#k}")]);
    let get = mounted.get(&[("POD_OBJECTS", MOUNTED), ("SECRET_RESOLVE", "secret/a")]);
    let plan = read(&get, Command::Init).ok().flatten().unwrap();

    for (encoding, is_followed) in [("shell", true), ("base64", false)] {
        let text = format!("A=${{vault:kv/a#k encode={encoding}}}");
        std::fs::write(mounted.0.path().join("secret/a/f.sh"), text).unwrap();
        assert_eq!(plan.read_edit(plan.resolved.as_ref().unwrap(), 0, &get).is_ok(), is_followed);
    }
}

#[test]
fn variable_must_not_change_a_url_that_uses_it() {
    let with = |options, value| with_text("postgres://app:$(P)@db/shop", options, value);
    assert!(with("", "k3/Xy").unwrap_err().contains("In place of $(P) in the variable app/URL"));
    assert!(with("", "k3$Xy").is_ok() && with(" encode=url", "k3/Xy").is_ok() && with(" encode=none", "k3/Xy").is_ok());

    let description = "container app\nenv P\nsecret/a required key 0 k";
    let argument = ("POD_TEXT_0", "app argument 0\n--url=redis://:$(P)@db");
    let error = resolved_with(argument, description, &[("secret/a/k", b"vault:kv/a#k")], "k3/Xy").err().unwrap();
    assert!(error.contains("from kv/a#k") && error.contains("an argument of the container app"), "{error}");
}

#[test]
fn error_names_object_key_and_line_but_no_text() {
    for (text, expected) in [
        ("CANARY\n${vault:kv/a#k", "line 2: it has no closing }"),
        ("vault:CANARY/a", "line 1: it takes one key"),
        ("\n\n${vault:kv/a#k CANARY}", "line 3: an option is unknown"),
        ("${vault:sys/CANARY#k}", "line 1: sys/ and auth/"),
    ] {
        let error = file(text, "v").unwrap_err();
        let start = format!("Invalid reference in secret/a, key f, {expected}");
        assert!(error.starts_with(&start) && !error.contains("CANARY"), "{error}");
    }
}

#[test]
fn reference_that_cannot_be_resolved_is_refused() {
    for (description, value, expected) in [
        (MOUNTED, &b"\n\xe9=${vault:kv/a#k}"[..], "secret/a, key k, line 2: the value is not UTF-8"),
        (
            "container app\nsecret/a required envFrom",
            b"vault:kv/a#k",
            "secretKeyRef: {name: a, key: k, optional: true}",
        ),
        ("container app\nenv A\nsecret/a required key 0 other", b"", "There is no secret/a, key other"),
        ("container app\nenv A\nsecret/a required key 0 k", b"'${vault:kv/a#k}", "key k: the text around its"),
    ] {
        let error = resolved(description, &[("secret/a/k", value)], "v").err().unwrap();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn only_distinct_references_count_for_the_limit() {
    let distinct = |count| (0..count).map(|n| format!("${{vault:kv/{n}#k}}\n")).collect::<String>();
    assert_eq!(file(&distinct(REFERENCES_MAX).repeat(2), "v").unwrap(), "v\n".repeat(2 * REFERENCES_MAX));
    assert!(file(&distinct(REFERENCES_MAX + 1), "v").unwrap_err().contains("line 257: there are more than 256"));
}

#[test]
fn repeated_large_value_is_limited() {
    let error = file(&"${vault:kv/a#k}".repeat(10_000), &"x".repeat(1 << 20)).unwrap_err();
    assert!(error.contains("secret/a, key f: the files have more than 8 MiB"), "{error}");
}
