use crate::exit::Cause;
use crate::secrets::plan::*;
use references::line::FILES_MAX;

pub(crate) fn plan(files: &str, env: &str) -> Result<Plan, String> {
    let get = |name: &str| match name {
        "SECRET_FILES" => Some(files.to_owned()),
        "SECRET_ENV" => Some(env.to_owned()),
        _ => None,
    };

    let plan = read(&get, Command::Init).map_err(|failure| {
        assert_eq!(failure.cause, Cause::Configuration);
        failure.what
    });
    plan?.ok_or_else(|| "no references".to_owned())
}

fn error(files: &str, env: &str) -> String {
    plan(files, env).err().unwrap_or_else(|| panic!("accepted: {files} {env}"))
}

#[test]
fn equal_sources_are_shared() {
    let files = "a=kv/a#x decode=base64 mode=440\nb/c=kv/b format=json\nd/=kv/a";
    let plan = plan(files, "app/A=kv/b#y\nweb/A=kv/b?version=2#y").unwrap();
    assert_eq!(plan.sources.iter().map(ToString::to_string).collect::<Vec<_>>(), ["kv/a", "kv/b", "kv/b?version=2"]);
    assert_eq!(plan.entries.iter().map(|entry| entry.source).collect::<Vec<_>>(), [0, 1, 0, 1, 2]);

    let first = &plan.entries[0];
    assert_eq!(
        (first.key.as_deref(), first.options.is_base64, first.options.mode(), plan.entries[1].options.mode()),
        (Some("x"), true, 0o440, 0o444)
    );
    assert_eq!([plan.files_path, plan.env_path], ["/vault/secrets", "/vault/env"].map(PathBuf::from));
    assert_eq!((plan.refresh_interval.as_secs(), plan.discard_token), (300, false));
}

#[test]
fn pasted_text_gives_the_same_plan() {
    let pasted =
        "\u{feff}# one\r\n\r\n\t a=kv/a#x\tmode=0440 \u{a0}\r\n  # two=kv/c#z\rb=kv/b#y # three\na=kv/a#x mode=0440\r";
    assert_eq!(plan(pasted, "").unwrap().entries, plan("a=kv/a#x mode=0440\nb=kv/b#y", "").unwrap().entries);
    assert_eq!(error(" \n# a=kv/a#x\n", "\t"), "no references");
}

#[test]
fn lines_work_as_people_type_them() {
    for (typed, plain) in [
        ("a=vault:kv/a#x", "a=kv/a#x"),
        (r#"a="kv/a#x mode=0440""#, "a=kv/a#x mode=0440"),
        (r#"a='vault:kv/a#x' mode=0440 # "one""#, "a=kv/a#x mode=0440"),
        ("a=kv/a format=JSON", "a=kv/a format=json"),
        ("a=kv/a#x Decode=Base64", "a=kv/a#x decode=base64"),
    ] {
        let [typed, plain] = [typed, plain].map(|line| plan(line, "").unwrap());
        assert_eq!((typed.sources, typed.entries), (plain.sources, plain.entries));
    }

    assert_eq!(plan(r#"a=kv/a#"x""#, "").unwrap().entries[0].key.as_deref(), Some(r#""x""#));
}

#[test]
fn error_names_the_line_and_the_remedy() {
    assert_eq!(
        error("\na=kv/a#x\n  b=kv/b #y", ""),
        "Invalid SECRET_FILES, line 3 (b=kv/b #y): it has no key. Add #KEY directly after the path, or for a whole secret \
         use NAME/= or format=json."
    );
}

#[test]
fn malformed_file_line_is_refused() {
    for (line, why) in [
        ("kv/a#x", "no reference"),
        ("a = kv/a#x", "no reference"),
        ("a= kv/a#x", "no reference"),
        ("a=kv#x", "has no /"),
        ("a=kv/a#x b=kv/a#y", "its own line"),
        ("a=kv/a#x decode=hex", "option is unknown"),
        ("a=kv/a#x mode=0400 mode=0444", "repeated"),
        ("a=kv/a#x mode=0244", "octal"),
        ("a=kv/a#x mode=4755", "octal"),
        ("a=kv/a#x mode=rw", "octal"),
        ("a=kv/a#x format=json", "whole secret into one file"),
        ("a/=kv/a format=json", "whole secret into one file"),
        ("a=kv/a format=json decode=base64", "whole secret into one file"),
        ("a=kv/a format=env encode=none", "whole secret into one file"),
        ("a=kv/a format=yaml", "format=json, env, export, properties, tls or pkcs12"),
        ("a=kv/a#x encode=hcl", "encode=url, json, yaml"),
        ("\"a\"=kv/a#x", "has a quote"),
        ("'a=kv/a#x'", "has a quote"),
        ("a=kv/a#x encode=url encode=json", "repeated"),
        ("a/=kv/a#x", "all keys"),
    ] {
        assert!(error(line, "").contains(why), "{line}");
    }
}

#[test]
fn name_cannot_leave_the_directory() {
    for name in
        ["", "/", "/a", "..", "../a", "a/../b", "./a", "a//b", "a//", "..data", "a/..new", "a\0", &"x".repeat(256)]
    {
        assert!(error(&format!("{name}=kv/a#x"), "").contains("inside the directory"), "{name}");
    }
    assert!(plan(".a=kv/a#x\na..b=kv/a#x\nпароль=kv/a#x", "").is_ok());
}

#[test]
fn two_entries_cannot_write_to_one_place() {
    for (one, two) in [
        ("a=kv/a#x", "a=kv/a#y"),
        ("a=kv/a#x", "a=kv/a#x mode=0400"),
        ("a=kv/a#x", "a/b=kv/a#x"),
        ("a=kv/a#x", "a/=kv/a"),
        ("a/=kv/a", "a/=kv/b"),
        ("a/=kv/a", "a/b/c=kv/a#x"),
    ] {
        for text in [format!("{one}\n{two}"), format!("{two}\n{one}")] {
            assert!(error(&text, "").contains("an earlier line has the"), "{text}");
        }
    }

    assert!(error("", "app/A=kv/a#x\napp/A=kv/a#y").contains("has the variable app/A"));
    assert!(plan("a=kv/a#x\nab=kv/a#x\nb/a=kv/a#x\nb/b/=kv/a\napp/A=kv/a#x", "app/A=kv/a#y").is_ok());
}

#[test]
fn malformed_variable_line_is_refused() {
    for name in ["A", "/A", "app/", "App/A", "../A", "app/1A", "app/A'", "app/A/B", "app/Ä"] {
        assert!(error("", &format!("{name}=kv/a#x")).contains("CONTAINER/VARIABLE"), "{name}");
    }

    assert!(error("", "app/A=kv/a").contains("one key"));
    for option in ["format=json", "mode=0400"] {
        assert!(error("", &format!("app/A=kv/a#x {option}")).contains("variables take optional, decode=base64"));
    }
}

#[test]
fn only_distinct_references_are_limited() {
    let distinct: String = (0..REFERENCES_MAX).map(|n| format!("{n}=kv/a#{n}\n")).collect();
    assert!(plan(&distinct, "app/A=kv/a#0").is_ok());
    assert!(error(&distinct, "app/A=kv/a#x").contains("more than 256 distinct references"));

    let same = |count| (0..count).map(|n| format!("{n}=kv/a#x\n")).collect::<String>();
    assert!(plan(&same(FILES_MAX), "app/A=kv/a#x").is_ok());
    assert!(error(&same(FILES_MAX + 1), "").contains("more than 1024 files"));
}
