use super::*;
use crate::error::{DEPTH_MAX, INPUT_BYTES_MAX};

fn refusal(input: impl AsRef<[u8]>) -> String {
    let output = run(&[], input);
    assert!(output.code == 2 && output.out.is_empty() && !output.err.contains("CANARY"), "{}", output.err);
    output.err
}

#[test]
fn notation_does_not_change_the_result() {
    let objects = [secret("db", &[("password", REFERENCE)]), with_key_of("db"), config_map("a", "---\n😀")];
    let yaml = stream(&objects);

    let line = regex::Regex::new("input:[0-9]+").unwrap();
    let without_lines = |input: &str| line.replace_all(&run(&[], input).out, "").into_owned();
    let [first, second, third] = &objects;
    for input in [
        format!("\u{feff}{}", yaml.replace('\n', "\r\n")),
        format!("# a\n---\n---\n\n--- # b\nnull\n...\n{yaml}---\n# c"),
        format!("%YAML 1.1\n{yaml}"),
        format!("\u{feff} {first:#}\n{second}{third}").replace("  ", "\t").replace('😀', r"\ud83d\ude00"),
        format!("{first}\n---\n{second}\n--- {third}"),
        json!(objects).to_string(),
    ] {
        assert_eq!(without_lines(&input), without_lines(&yaml), "{input}");
    }
}

#[test]
fn indentation_is_as_lenient_as_in_kubernetes() {
    let input = "kind: Other\nspec:\n  args: [\n  \"a\",\n  \"b\nc\"\n]\n  password: vault:secret/a#k\n";
    assert_eq!(codes_with(&[], input), ["unknown-kind"]);
}

#[test]
fn several_files_become_one_stream() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("secret.yaml");
    std::fs::write(&path, format!("\u{feff}{}", secret("db", &[("password", REFERENCE)]))).unwrap();
    let output = run(&["--fix", "--approle=a", "-", path.to_str().unwrap()], stream(&[with_key_of("db")]).trim_end());
    let all = documents(&output.out);
    assert!(all.len() == 2 && option(&all[0]["spec"]["template"], "resolve") == "secret/db", "{}", *output.out);
}

#[test]
fn unreadable_input_exits_with_2() {
    for (input, expected) in [
        (&b"kind: A\na: \"CANARY"[..], "standard input, line 2: this is not valid YAML"),
        (b"kind: A\na: *CANARY", "line 2: this is not valid YAML"),
        (b"kind: A\na: &a [*a]", "inside its own anchor"),
        (b"kind: A\na: {{ CANARY }}", "render it first"),
        (b"kind: A\n---\nauth: CANARY", "line 3: this is not a Kubernetes object"),
        (b"CANARY", "not a Kubernetes object"),
        (b"\xff\xfek\0", "not UTF-8"),
    ] {
        assert!(refusal(input).contains(expected), "{}", refusal(input));
    }

    let output = run(&["-o", "json", "/no/such/file"], "");
    assert!(output.code == 2 && output.out.contains("\"error\": \"cannot read /no/such/file"));
}

#[test]
fn each_limit_has_a_refusal() {
    let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
    assert_eq!(run(&[], format!("kind: A\na: {}", nested(DEPTH_MAX - 1))).code, 0);
    assert!(refusal(format!("kind: A\na: {}", nested(DEPTH_MAX))).contains("128 levels"));
    assert!(refusal(format!("kind: A\na: &a {}\nb: [*a]", nested(DEPTH_MAX - 1))).contains("128 levels"));

    let aliases: String = (1..30).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}]\n", n - 1)).collect();
    assert!(refusal(format!("kind: A\na0: &a0 []\n{aliases}")).contains("each alias counts"));
    assert!(refusal(vec![b'#'; INPUT_BYTES_MAX + 1]).contains("more than 64 MiB"));

    let hash = format!("$2a$31${}", ".".repeat(53));
    assert!(
        refusal(stream(&[with_variable(REFERENCE), config_map("a", &hash)])).contains("bcrypt hashes in ConfigMap a")
    );
}

#[test]
fn input_is_read_as_helm_reads_it() {
    let fields = "a: \"é\"# b\nb: \"it\\'s \\\\' \\'\"\nc: [cat, -]\nd: [-, a]# b\ne: |# b\n  \"a\"# \\'\n";
    let object = format!("---\nkind: A\n{fields}");
    let text = fixed_text(&format!("Pulled: registry.example/a:1\nDigest: sha256:00\n{object}{object}"));
    let expected =
        json!({"kind": "A", "a": "é", "b": "it's \\' '", "c": ["cat", "-"], "d": ["-", "a"], "e": "\"a\"# \\'\n"});
    assert_eq!(documents(&text), [expected.clone(), expected]);

    let values = file(format!("{fields}password: {REFERENCE}"));
    assert_eq!(codes_with(&["--values", values.path().to_str().unwrap()], "kind: A"), ["missing-value"]);
}

#[test]
fn unreadable_values_do_not_stop_a_release() {
    for content in [&b"a: \"CANARY"[..], b"a: {{ CANARY }}", b"\xff\xfea\0"] {
        let values = file(content);
        assert_eq!(codes_with(&["--values", values.path().to_str().unwrap()], "kind: A"), ["unread-values"]);
    }
    assert_eq!(run(&["--values=/no/such/file"], "kind: A").code, 2);
}

#[test]
fn empty_input_is_unchecked_and_has_no_patches() {
    for input in ["", "---\n# a\n"] {
        assert_eq!(codes_with(&[], input), ["empty-input"]);
        assert_eq!(run(&["--fix", "--approle=a"], input).code, 3);
        let output = run(&["--fix", "--approle=a", "--patches"], input);
        assert!(output.code == 2 && output.out.is_empty() && output.err.contains("no objects"), "{}", output.err);
    }
}

#[test]
fn empty_file_beside_another_is_unchecked() {
    let empty = file("\n");

    assert_eq!(codes_with(&["-", empty.path().to_str().unwrap()], "kind: A"), ["empty-input"]);
}

#[test]
fn existing_objects_count_towards_the_limit() {
    // The aliases repeat a thousand values five thousand times.
    let large = format!("kind: Event\na: &a [{}]\nb: [{}]\n", "1,".repeat(1_000), "*a ,".repeat(5_000));
    let existing = file(&large);
    let arguments = ["--existing", existing.path().to_str().unwrap()];
    assert_eq!(run(&arguments, "kind: Event").code, 0);
    assert!(run(&arguments, &large).err.contains("more than 8000000 keys and values"));
}
