//! The real parsers. Each returns all keys and values of a text, so a change of a neighbouring setting shows too.
//!
//! A script gets one text a line, in base64. It prints a line with the strings in base64, or `!` for an error.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use serde_yaml::Value;

const JAVA: &str = r#"
import com.mysql.cj.conf.ConnectionUrl;

List<String> read(String parser, byte[] text) throws IOException {
    if (parser.equals("Connector/J")) {
        var host = ConnectionUrl.getConnectionUrlInstance(new String(text, "UTF-8"), null).getMainHost();
        return List.of(host.getUser(), host.getPassword(), host.getHost(), host.getDatabase());
    }

    var properties = new Properties();
    properties.load(new ByteArrayInputStream(text));
    return properties.stringPropertyNames().stream().flatMap(key -> Stream.of(key, properties.getProperty(key))).toList();
}

void main(String[] arguments) throws IOException {
    for (String line : new BufferedReader(new InputStreamReader(System.in)).lines().toList()) {
        var strings = new StringJoiner(" ");
        try {
            for (String string : read(arguments[0], Base64.getDecoder().decode(line)))
                strings.add(Base64.getEncoder().encodeToString(string.getBytes("UTF-8")));
        } catch (RuntimeException _) {
            strings.add("!");
        }
        IO.println(strings);
    }
}"#;

const NODE: &str = r#"
const [libraries, name] = process.argv.slice(1);
const {parse} = require(`${libraries}/dotenv`);
const {expand} = require(`${libraries}/dotenv-expand`);
const read = {
    dotenv: parse,
    parseEnv: require("node:util").parseEnv,
    "dotenv-expand": text => expand({parsed: parse(text), processEnv: {}}).parsed,
}[name];

for (const line of require("node:fs").readFileSync(0, "utf8").trimEnd().split("\n")) {
    const strings = Object.entries(read(Buffer.from(line, "base64").toString())).flat();
    console.log(strings.map(string => Buffer.from(string).toString("base64")).join(" "));
}"#;

/// Rails reads `database.yml` in this way.
const RUBY: &str = r#"
def strings(node)
  case node
  when Hash, Array then node.flat_map { |child| strings(child) }
  when String, Numeric, true, false then [node.to_s]
  else ["a #{node.class}"]
  end
end

STDIN.each_line do |line|
  puts strings(YAML.unsafe_load(line.unpack1("m").force_encoding("UTF-8"))).map { |one| [one].pack("m0") }.join(" ")
rescue StandardError
  puts "!"
end"#;

const PHP: &str = r#"
while ($line = fgets(STDIN)) {
    try {
        $text = preg_replace('/^<\?php/', '', base64_decode($line));
        echo implode(' ', array_map('base64_encode', eval($text))), "\n";
    } catch (Throwable) {
        echo "!\n";
    }
}"#;

/// Each text is in a file with its number. A NUL ends its output.
const SHELL: &str = r#"
PATH=$PWD/empty
show() { printf '[%s]' "$@"; }
number=0
while [ -e "../$number" ]; do
    (. "../$number" && show "$A" "$Z") || printf failed
    printf '\0'
    number=$((number + 1))
done"#;

/// `None` if the parser refuses the text.
pub(super) type Strings = Option<Vec<String>>;

#[derive(Clone, Copy, Debug)]
pub(super) enum Parser {
    SerdeJson,
    SerdeYaml,
    Url,
    /// On Debian and Ubuntu, `sh` is dash.
    Shell(&'static str),
    /// A name in `read.py`.
    Python(&'static str),
    Java(&'static str),
    Node(&'static str),
    Psych,
    /// The library with which Grafana reads `grafana.ini`.
    GoIni,
    Php,
    Mariadb,
}

impl Parser {
    pub(super) fn is_installed(self) -> bool {
        matches!(self, Self::SerdeJson | Self::SerdeYaml | Self::Url | Self::Shell("sh"))
            || std::env::var_os("KV_PARSER_LIBRARIES").is_some()
    }

    pub(super) fn read(self, texts: &[&str]) -> Vec<Strings> {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let each = |read: &dyn Fn(&str) -> Strings| texts.iter().map(|text| read(text)).collect();

        let results: Vec<Strings> = match self {
            Self::SerdeJson => each(&|text| serde_json::from_str(text).ok().as_ref().map(strings)),
            Self::SerdeYaml => each(&|text| serde_yaml::from_str(text).ok().as_ref().map(strings)),
            Self::Url => each(&url),
            Self::Shell(name) => shell(name, texts, directory),
            Self::Python(name) => {
                script(&[&installed("python/bin/python"), "-c", include_str!("read.py"), name], texts, directory)
            }
            Self::Java(name) => {
                fs::write(directory.join("Read.java"), JAVA).unwrap();
                script(
                    &["java", "--class-path", &installed("mysql-connector-j.jar"), "Read.java", name],
                    texts,
                    directory,
                )
            }
            Self::Node(name) => script(&["node", "-e", NODE, &installed("node_modules"), name], texts, directory),
            Self::Psych => script(&["ruby", "-ryaml", "-e", RUBY], texts, directory),
            Self::GoIni => script(&[&installed("ini")], texts, directory),
            Self::Php => script(&["php", "-n", "-d", "display_errors=stderr", "-r", PHP], texts, directory),
            Self::Mariadb => each(&|text| {
                fs::write(directory.join("my.cnf"), text).unwrap();
                Some(vec![output(&["my_print_defaults", "--defaults-file=./my.cnf", "client"], None, directory).ok()?])
            }),
        };

        assert_eq!(results.len(), texts.len(), "{self:?} has not read each text");
        results
    }
}

/// `scripts/parsers` fills this directory.
fn installed(path: &str) -> String {
    format!("{}/{path}", std::env::var("KV_PARSER_LIBRARIES").expect("run `make test-parsers`"))
}

fn strings(node: &Value) -> Vec<String> {
    match node {
        Value::Mapping(pairs) => pairs.iter().flat_map(|(key, value)| [key, value]).flat_map(strings).collect(),
        Value::Sequence(items) => items.iter().flat_map(strings).collect(),
        Value::String(string) => vec![string.clone()],
        Value::Number(number) => vec![number.to_string()],
        Value::Bool(flag) => vec![flag.to_string()],
        Value::Null | Value::Tagged(_) => vec![format!("a {node:?}")],
    }
}

pub(super) fn url(text: &str) -> Strings {
    let url = url::Url::parse(text).ok()?;
    let host = &url[url::Position::BeforeHost..url::Position::AfterPort];
    let parts = [url.username(), url.password().unwrap_or(""), host, url.path(), url.fragment().unwrap_or("")];

    let decoded = parts.map(|part| percent_decode_str(part).decode_utf8_lossy());
    let parameters = url.query_pairs().flat_map(|(name, value)| [name, value]);
    Some(decoded.into_iter().chain(parameters).map(String::from).collect())
}

fn shell(name: &str, texts: &[&str], directory: &Path) -> Vec<Strings> {
    for (number, text) in texts.iter().enumerate() {
        fs::write(directory.join(number.to_string()), text).unwrap();
    }

    // A pattern stays as it is unless a file matches it.
    let current = directory.join("current");
    fs::create_dir(&current).unwrap();
    for file in ["k", "kk", "kkq", "a=k", "xky"] {
        fs::write(current.join(file), "").unwrap();
    }

    let printed = output(&[name, "-c", SHELL], None, &current).unwrap();
    printed.split_terminator('\0').map(|one| Some(vec![one.to_owned()])).collect()
}

fn script(command: &[&str], texts: &[&str], directory: &Path) -> Vec<Strings> {
    let input = directory.join("input");
    fs::write(&input, texts.iter().map(|text| STANDARD.encode(text) + "\n").collect::<String>()).unwrap();

    let decode = |word| Some(String::from_utf8_lossy(&STANDARD.decode(word).ok()?).into_owned());
    let printed = output(command, Some(&input), directory).unwrap();
    printed.lines().map(|line| line.split(' ').map(decode).collect()).collect()
}

/// The error is what a program has printed before it failed.
fn output(command: &[&str], input: Option<&Path>, directory: &Path) -> Result<String, String> {
    let mut process = Command::new(command[0]);
    process.args(&command[1..]).current_dir(directory);
    process.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", directory);
    if let Some(input) = input {
        process.stdin(File::open(input).unwrap());
    }

    let output = process.output().unwrap_or_else(|error| panic!("cannot run {}: {error}", command[0]));
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }

    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
