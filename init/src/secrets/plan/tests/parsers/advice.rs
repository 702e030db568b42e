//! Following the advice of a refusal gives the exact value.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::places::Holder::{self, DotEnv, File, Variable};
use super::places::UNKNOWN;
use super::readers::Parser::{self, GoIni, Java, Node, Python, SerdeJson, SerdeYaml, Shell, Url};
use super::text_writer;

const BCRYPT: &str = "$2b$12$k3Xy9z./Q";
const PEM: &str = "-----BEGIN KEY-----\nMIIB+k3/Xy9z\n-----END KEY-----\n";
const NESTED: &str = "db:\n  user: app\n";
const YAML: Holder = File("app.yaml");

/// Each has a text, a value that is refused there, the condition that holds for its reader, and that reader.
const CONDITIONS: [(Holder, &str, &str, &str, Parser); 13] = [
    (UNKNOWN, "A=R\n", BCRYPT, "a shell reads the text", Shell("sh")),
    (UNKNOWN, "a: R\n", PEM, "the text is YAML", SerdeYaml),
    (UNKNOWN, "a: \"R\"\n", BCRYPT, "the text is YAML", SerdeYaml),
    (UNKNOWN, "<a>R</a>", "k3&Xy", "the text is XML", Python("xml")),
    (UNKNOWN, "[a]\nb = \"R\"\n", "k3\"Xy", "the string has the escapes of JSON", Python("tomllib")),
    (File(".env"), "A=R\n", BCRYPT, "dotenv or python-dotenv reads the text", Node("dotenv")),
    (File(".env"), "A=R\n", "it's $k", "a shell reads the text", Shell("sh")),
    (Variable, "mongodb://app:R@db", "k3%2F", "Vault holds the password itself", Url),
    (Variable, "jdbc:mysql://db/a?user=b&password=R", "k3%2F", "Vault holds the password itself", Java("Connector/J")),
    (Variable, "mariadb://app:R@tcp(db)/a", "k3@Xy", "the application decodes the URL", Url),
    (Variable, "https://R/a", "k3#Xy", "the value is one part of the URL", Python("urllib")),
    (YAML, "a: |\n  b: R\n  c: d\n", "#k3", "the block holds YAML", SerdeYaml),
    (YAML, "a: '{\"b\": \"R\"}'\n", "k3\"Xy", "the string holds JSON", SerdeYaml),
];

fn refusal(holder: Holder, text: &str, value: &str) -> String {
    text_writer(holder, text, "")(value).err().unwrap_or_else(|| panic!("{text:?} holds {value:?}"))
}

/// Returns the text and the options of its reference after the advice for this condition.
fn followed(holder: Holder, text: &str, value: &str, condition: &str) -> (String, String) {
    let refusal = refusal(holder, text, value);
    let (_, advice) = refusal.split_once(&format!("If {condition}, write ")).unwrap_or_else(|| panic!("{refusal}"));

    let (before, rest) = advice.split_once("${vault:kv/a#k").unwrap();
    let (options, after) = rest.split_once('}').unwrap();
    (text.replace('R', &format!("{before}R{}", after.split('.').next().unwrap())), options.to_owned())
}

/// A string of the text may be a document of its own.
fn assert_read(parser: Parser, written: &str, value: &str) {
    if !parser.is_installed() {
        return;
    }

    let strings = parser.read(&[written]).remove(0).unwrap_or_default();
    let inner = SerdeYaml.read(&Vec::from_iter(strings.iter().map(String::as_str))).into_iter().flatten().flatten();
    let is_value = |string: String| string == value || string.starts_with(&format!("[{value}]["));

    assert!(strings.iter().cloned().chain(inner).any(is_value), "{parser:?} reads {strings:?} in {written:?}");
}

#[test]
fn advised_reference_gives_the_exact_value() {
    for (holder, text, value, condition, parser) in CONDITIONS {
        let (text, options) = followed(holder, text, value, condition);

        assert_read(parser, &text_writer(holder, &text, &options)(value).unwrap(), value);
    }
}

#[test]
fn advice_for_a_reader_that_decodes_or_does_not() {
    let written = |holder, text, value, condition| {
        let (text, options) = followed(holder, text, value, condition);
        text_writer(holder, &text, &options)(value).unwrap()
    };
    let as_they_are = "the application reads the bytes as they are";

    assert_read(Url, &written(Variable, "mongodb://app:R@db", "k3%2F", "Vault holds it percent-encoded"), "k3/");
    assert_eq!(written(Variable, "mysql://app:R@tcp(db)/a", "k3@Xy", as_they_are), "mysql://app:k3@Xy@tcp(db)/a");
    assert_eq!(written(UNKNOWN, "app:R\n", BCRYPT, as_they_are), format!("app:{BCRYPT}\n"));
    assert_read(SerdeYaml, &written(YAML, "a: |\n  x\n  R\nb: c", PEM, as_they_are), &format!("x\n{PEM}"));

    let binary = written(File("a.xml"), "<a>R</a>", "k\u{1}", "the application decodes base64");
    assert_eq!(binary, format!("<a>{}</a>", STANDARD.encode("k\u{1}")));
}

#[test]
fn advised_change_of_the_text_gives_the_exact_value() {
    for (holder, text, value, words, changed, expected, parser) in [
        (YAML, "a: x R", "k #3", "Put the whole string in double quotes", "a: \"x R\"", "x k #3", SerdeYaml),
        (YAML, "a: >\n  R", PEM, "on one line and in double quotes", "a: \"R\"", PEM, SerdeYaml),
        (Variable, "a: |-\n  R\nb: c", PEM, "Write | in place of |-", "a: |\n  R\nb: c", PEM, SerdeYaml),
        (YAML, "a: |\n  b: c\n  R", NESTED, "a block or a file of its own", "a: |\n  R", NESTED, SerdeYaml),
        (File("a.json"), r#"{"a": "b=c;d=R"}"#, "k;3", "a setting of its own", r#"{"d": "R"}"#, "k;3", SerdeJson),
        (
            File("a.sh"),
            "read -r A <<EOF\nR\nEOF\n",
            BCRYPT,
            "Assign the reference to a variable before the here-document",
            "B=R\nread -r A <<EOF\n$B\nEOF\n",
            BCRYPT,
            Shell("sh"),
        ),
    ] {
        let refusal = refusal(holder, text, value);

        assert!(refusal.contains(words), "{refusal}");
        assert_read(parser, &text_writer(holder, changed, "")(value).unwrap(), expected);
    }
}

#[test]
fn advice_for_grafana_gives_the_exact_value() {
    let value = "k3#X$y;9z";

    for setting in ["R", "Bearer R"] {
        let refusal = refusal(File("grafana.ini"), &format!("[a]\nb = {setting}\n"), value);
        assert!(refusal.contains(r#"encode=ini}, and put """ on each side of the setting's whole value"#), "{refusal}");

        let write = text_writer(File("grafana.ini"), &format!("[a]\nb = \"\"\"{setting}\"\"\"\n"), " encode=ini");
        assert_read(GoIni, &write(value).unwrap(), &setting.replace('R', value));
    }
}

#[test]
fn advised_reader_of_a_whole_secret_gets_the_exact_value() {
    for (value, words, option, parser) in [
        (BCRYPT, "python-dotenv reads the file, add", " encode=dotenv", Python("dotenv")),
        (BCRYPT, "a shell reads the file, add", " encode=shell", Shell("sh")),
        ("it's $k", "a shell reads the file, write format=env", " encode=shell", Shell("sh")),
    ] {
        assert!(refusal(DotEnv, "", value).contains(&format!("{words}{option}")), "{value}");
        assert_read(parser, &text_writer(DotEnv, "", option)(value).unwrap(), value);
    }
}

#[test]
fn certificate_arrives_in_a_block_of_helm() {
    for holder in [YAML, File("config")] {
        assert_read(SerdeYaml, &text_writer(holder, "a: |-\n  R\nb: c\n", "")(PEM).unwrap(), PEM);
    }
}
