//! The places of each format, and the values that each can hold. `R` stands for the reference.
//!
//! The predicates follow the formats' own rules, and use no code of `references::place`.

use super::readers::Parser::{self, Java, Mariadb, Node, Php, Psych, Python, SerdeJson, SerdeYaml, Shell, Url};

/// A text, and whether the right encoding must be able to write a value there.
pub(super) type Place = (&'static str, fn(&str) -> bool);

pub(super) struct Format {
    pub(super) name: &'static str,
    pub(super) encoding: &'static str,
    pub(super) holder: Holder,
    pub(super) parsers: &'static [Parser],
    /// The text before and after each place. It has the neighbouring setting.
    pub(super) around: (&'static str, &'static str),
    pub(super) places: &'static [Place],
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Holder {
    /// It has this name.
    File(&'static str),
    /// The pod's own text, into which the kubelet puts the value.
    Variable,
    /// A key of a Secret that becomes a variable.
    Key,
    /// The file `.env`, with a whole secret.
    DotEnv,
}

/// Its name tells no format.
pub(super) const UNKNOWN: Holder = Holder::File("app.conf");

const URL: Format = Format {
    name: "URL, variable",
    encoding: "url",
    holder: Holder::Variable,
    parsers: &[Url, Python("urllib")],
    around: ("", ""),
    places: &[
        ("postgres://R:b@db/shop", filled),
        ("postgres://R@db/shop", filled),
        ("postgres://app:R@db:5432/shop?b=c", filled),
        ("redis://:xRy@db", filled),
        ("postgres://app:b@R/shop", filled),
        ("https://db/a/R/b?c=d", filled),
        ("https://db/R", filled),
        ("https://db/a?b=R&c=d", filled),
        ("https://db/a?b=R", filled),
        ("https://db/a#R", filled),
    ],
};

const DOTENV_READERS: &[Parser] =
    &[Python("dotenv"), Shell("sh"), Node("dotenv"), Node("parseEnv"), Node("dotenv-expand")];

pub(super) const FORMATS: [Format; 17] = [
    Format {
        name: "shell",
        encoding: "shell",
        holder: Holder::File("app.sh"),
        parsers: &[Shell("sh"), Shell("bash")],
        around: ("", "\nZ=end\n"),
        places: &[
            ("A=R", no_nul),
            ("export A=R # it's", no_nul),
            ("A=xRy", no_nul),
            ("A=x:R", no_nul),
            ("A=\"R\"", no_nul),
            ("A='R'", no_nul),
            ("show R b", no_nul),
            ("show a=R", no_nul),
            ("show xRy", no_nul),
            ("show \"R\" b", no_nul),
            ("show 'x R y' b", no_nul),
            ("show \"x R y\" b", no_nul),
            ("A=${B:-R}", no_nul),
            ("A=\"${B:-R}\"", is_word),
            ("A=\"$(show R)\"", is_word),
            ("A=\"x\nR\"", is_word),
            ("IFS= read -r A <<EOF\nR\nEOF", is_word),
            ("A=postgres://app:R@db/shop", no_nul),
            ("A='https://db/a?b=R'", no_nul),
        ],
    },
    Format {
        name: "YAML",
        encoding: "yaml",
        holder: Holder::File("app.yaml"),
        parsers: &[SerdeYaml, Python("PyYAML"), Psych],
        around: ("", "\nnext: end\n"),
        places: &[
            ("a: R", any),
            ("a:\n  - R # it's", any),
            ("a: xRy", is_in_plain_yaml),
            ("a: x R y", |v| is_in_plain_yaml(&format!(" {v} ")) && v.trim_matches(' ') == v),
            ("a: x:R", |v| is_in_plain_yaml(&format!(":{v} ")) && !v.ends_with(' ')),
            ("a: R.x", |v| is_in_plain_yaml(v) && v.starts_with(char::is_alphanumeric)),
            ("a: xR#y", is_word),
            ("a: 'R'", any),
            ("a: 'x R'", is_line),
            ("a: \"R\"", any),
            ("a: \"x R y\"", any),
            ("a: [R, b]", any),
            ("a: {b: R}", any),
            ("a: [xRy]", |v| is_in_plain_yaml(v) && !v.contains([',', '[', ']', '{', '}', '?'])),
            ("a: |-\n  R", is_block),
            ("a: |\n  R", |v| v != "\n" && is_block(v.strip_suffix('\n').unwrap_or(v))),
            ("a: >-\n  R", |v| is_block(v) && is_line(v)),
            ("a: |\n  b=R\n  c", is_word),
            ("a: \"x\n  R\n  y\"", |v| !v.is_empty() && v.trim() == v),
            ("a: 'x\n  R\n  y'", |v| is_line(v) && !v.is_empty() && v.trim() == v),
            ("a:\n  R", is_word),
            ("R: b", any),
            ("a: postgres://app:R@db/shop", any),
            ("a: 'https://db/a?b=R'", any),
        ],
    },
    Format {
        name: "JSON",
        encoding: "json",
        holder: Holder::File("app.json"),
        parsers: &[SerdeJson, Python("json")],
        around: ("{", ",\n\"next\": \"end\"}\n"),
        places: &[
            ("\"a\": \"R\"", any),
            ("\"a\": \"x R y\"", any),
            ("\"a\": R", any),
            ("\"a\": [1, R]", any),
            ("\"R\": 1", any),
            ("\"a\": \"postgres://app:R@db/shop\"", any),
        ],
    },
    Format {
        name: "TOML",
        encoding: "toml",
        holder: Holder::File("app.toml"),
        parsers: &[Python("tomllib")],
        around: ("[main]\n", "\nnext = 'end'\n"),
        places: &[
            ("a = \"R\"", any),
            ("a = [\"x R y\"] # it's", any),
            ("a = 'R'", any),
            ("a = 'x R'", |v| is_line(v) && !v.contains('\'')),
            ("a = \"\"\"R\"\"\"", any),
            ("a = \"\"\"\nR\"\"\"", any),
            ("a = '''R'''", |v| v.split('\n').all(is_line) && !v.contains('\'') && !v.starts_with('\n')),
            ("a = R", any),
            ("a = 'postgres://app:R@db/shop'", any),
        ],
    },
    Format {
        name: "INI",
        encoding: "ini",
        holder: UNKNOWN,
        parsers: &[Python("configparser"), Python("interpolation")],
        around: ("[main]\n", "\nnext = end\n"),
        places: &[
            ("a = R", is_bare_ini),
            ("a: R", is_bare_ini),
            ("a=xRy", is_bare_ini),
            ("a = x\n  R", is_word),
            ("a = \"R\"", |v| is_ini(v) && !v.contains(['"', '\\'])),
            ("a = postgres://app:R@db/shop", any),
        ],
    },
    Format {
        name: "properties",
        encoding: "properties",
        holder: Holder::File("app.properties"),
        parsers: &[Java("properties")],
        around: ("", "\nnext=end\n"),
        places: &[
            ("a=R", any),
            ("a = x R y", any),
            ("a: R", any),
            ("a R", any),
            ("a=x,\\\n  R", any),
            ("a.R=b", any),
            ("a=postgres://app:R@db/shop", any),
        ],
    },
    Format {
        name: "XML",
        encoding: "xml",
        holder: Holder::File("app.xml"),
        parsers: &[Python("xml")],
        around: ("<main>\n", "\n<next>end</next></main>\n"),
        places: &[
            ("<a>R</a>", is_xml),
            ("<a>[[x]]R</a>", is_xml),
            ("<a b=\"R\" c=\"d\"/>", is_xml),
            ("<a b='R'/>", is_xml),
            ("<a><![CDATA[R]]></a>", is_xml),
            ("<a>https://db/a?c=d&amp;b=R</a>", is_xml),
        ],
    },
    Format {
        name: "MySQL",
        encoding: "mysql",
        holder: Holder::File("my.cnf"),
        parsers: &[Mariadb],
        around: ("[client]\n", "\nnext=end\n"),
        places: &[("a=R", no_nul), ("a = \"R\" # b", no_nul), ("a='R'", no_nul), ("a=\"x R\"", no_nul)],
    },
    Format {
        name: "dotenv",
        encoding: "dotenv",
        holder: Holder::File(".env"),
        parsers: DOTENV_READERS,
        around: ("", "\nZ=end\n"),
        places: &[
            ("A=R", is_dotenv),
            ("export A=\"R\"", is_dotenv),
            ("A='R' # b", is_dotenv),
            ("A=xRy", |v| v.chars().all(|c| c.is_alphanumeric() || "!%*+,-./:=?@[]^_".contains(c))),
            ("A=\"x R\"", |v| is_line(v) && !v.contains(['"', '\\', '$', '`'])),
            ("A=postgres://app:R@db/shop", any),
        ],
    },
    Format {
        name: "PHP",
        encoding: "php",
        holder: Holder::File("app.php"),
        parsers: &[Php],
        around: ("$a = ", ";\nreturn [$a, 'end'];\n"),
        places: &[
            ("'R'", any),
            ("<<<EOF\nR\nEOF", is_word),
            ("\"R\"", any),
            ("\"x {R} y\"", any),
            ("'postgres://app:R@db/shop'", any),
        ],
    },
    Format {
        name: "format=env",
        encoding: "dotenv",
        holder: Holder::DotEnv,
        parsers: DOTENV_READERS,
        around: ("", "\nZ=end\n"),
        places: &[("A=R", is_dotenv)],
    },
    URL,
    Format {
        name: "MongoDB",
        parsers: &[Python("PyMongo")],
        places: &[("mongodb://app:R@db/shop", filled), ("mongodb://R:b@db/shop", filled)],
        ..URL
    },
    Format { name: "AMQP", parsers: &[Python("Kombu")], places: &[("amqp://app:R@db/shop", filled)], ..URL },
    Format {
        name: "JDBC",
        parsers: &[Java("Connector/J")],
        places: &[("jdbc:mysql://app:R@db/shop", filled), ("jdbc:mysql://db/shop?user=app&password=R", filled)],
        ..URL
    },
    Format { name: "URL, Secret", holder: Holder::Key, ..URL },
    Format { name: "URL, file", holder: UNKNOWN, ..URL },
];

fn any(_: &str) -> bool {
    true
}

/// These pods have one definition of each variable, which cannot be empty.
fn filled(value: &str) -> bool {
    !value.is_empty()
}

fn no_nul(value: &str) -> bool {
    !value.contains('\0')
}

/// No format reads it as a number, null or a Boolean.
pub(super) fn is_word(value: &str) -> bool {
    value.len() > "false".len()
        && value.starts_with(char::is_alphabetic)
        && value.bytes().all(|b| b.is_ascii_alphanumeric())
}

/// The printable characters of YAML, without its line breaks and the byte order mark.
fn is_line(value: &str) -> bool {
    let is_printable = |c| matches!(c, '\t' | ' '..='~' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..);

    value.chars().all(is_printable) && !value.contains(['\u{2028}', '\u{2029}', '\u{feff}'])
}

/// PyYAML allows no tab there.
fn is_in_plain_yaml(value: &str) -> bool {
    is_line(value) && !value.contains('\t') && !value.contains(": ") && !value.contains(" #")
}

fn is_block(value: &str) -> bool {
    value.split('\n').all(is_line) && !value.starts_with([' ', '\t', '\n']) && !value.ends_with('\n')
}

fn is_xml(value: &str) -> bool {
    value.chars().all(|c| matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..))
}

/// Some parsers start a comment anywhere in a line, and Python's expands `%`.
fn is_ini(value: &str) -> bool {
    is_line(value) && !value.contains(['#', ';']) && !value.contains("%%") && !value.contains("%(")
}

/// Some parsers remove quotes, or continue a line after a backslash.
fn is_bare_ini(value: &str) -> bool {
    is_ini(value) && value.trim() == value && !value.starts_with(['"', '\'', '`']) && !value.ends_with('\\')
}

/// One kind of quotes must hold it without escapes. python-dotenv expands `${` in both.
fn is_dotenv(value: &str) -> bool {
    let needs_escape = value.contains('\\') || value.contains('\'') && value.contains(['"', '$', '`']);

    value.split('\n').all(is_line) && !value.contains("${") && !needs_escape
}
