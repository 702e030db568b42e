//! `R` stands for a reference. The property test of the init container asks real parsers.

use super::*;

const PASSWORD: &str = r#"k3$X"y/9#z\"#;

/// `encoding` may be empty.
fn outline(text: &str, encoding: &str) -> Outline {
    let mut outline = Outline::default();
    for (index, piece) in text.split('R').enumerate() {
        if index > 0 {
            outline.push_reference(Encoding::parse(encoding));
        }
        outline.push_text(piece);
    }

    outline
}

/// `name` is that of a file, or empty for a variable.
fn holder(name: &str) -> Holder<'_> {
    if name.is_empty() { Holder::Variable } else { Holder::File { path: name, key: "key" } }
}

fn places(name: &str, text: &str, encoding: &str) -> Vec<Place> {
    outline(text, encoding).places(holder(name))
}

/// Returns what the only reference becomes. `<>` marks a result that replaces the quotes around it.
fn written(name: &str, text: &str, encoding: &str, value: &str) -> Result<String, Refusal> {
    let encoded = Encoding::parse(encoding).unwrap_or(Encoding::None).apply(value.as_bytes())?;
    let written = places(name, text, encoding)[0].write(&encoded)?;

    let text = String::from_utf8(written.bytes.into_owned()).unwrap();
    Ok(if written.removed == Removed::Quotes { format!("<{text}>") } else { text })
}

#[test]
fn name_of_a_file_tells_its_escapes() {
    for (name, text, value, expected) in [
        ("a.sh", "A=R\n", PASSWORD, r#""k3\$X\"y/9#z\\""#),
        ("a.sh", "A='R'\n", "it's", r"it'\''s"),
        ("a", "#!/usr/bin/env bash\nrun --a \"R\"", "$a", r"\$a"),
        ("a.sh", "run R b", "", "\"\""),
        ("a.sh", "run R b", "a*", "\"a*\""),
        ("a.sh", "run a=R", "*", "\"*\""),
        ("a.sh", "export A=R", "{a,b}", "\"{a,b}\""),
        ("a.yaml", "a: R\n", "#a", "\"#a\""),
        ("a.yaml", "a: [R]\n", ":a", "\":a\""),
        ("a.yaml", "R: a\n", "--- a", "\"--- a\""),
        ("a.yaml", "a: R\n", PASSWORD, PASSWORD),
        ("a.yaml", "a: [R, b]\n", "a,b", "\"a,b\""),
        ("a.yml", "a: 'R'\n", "it's \"\\", "it''s \"\\"),
        ("a.yml", "it's: 'R'\n", "a\nb", r#"<"a\nb">"#),
        ("a.yaml", "a: \"b R\"\n", "\"", "\\\""),
        ("a.yaml", "a:\n  b: |\n    R\n  c: d\n", "one\ntwo", "one\n    two"),
        ("a.json", r#"{"a": R}"#, "b", "\"b\""),
        ("", r#"{"a": "R"}"#, "\"", "\\\""),
        ("a.toml", "a = 'R'", "it's", r#"<"it\u0027s">"#),
        ("a.xml", "<a b='R'/>", "<'", "&lt;&apos;"),
        ("a.xml", "<a><![CDATA[R]]></a>", "]]>", "]]>]]&gt;<![CDATA["),
        ("a.properties", "a=R", "é\\", r"\u00e9\\"),
        ("my.cnf", "[client]\npassword=R", "a#b", "\"a#b\""),
        ("my.cnf", "[client]\npassword=R", "à", "\"à\""),
        (".env", "A=R", "a b$", "'a b$'"),
        (".env", "A=R", "it's", "\"it's\""),
        ("a.env", "A=\"R\"", "a$b", "<'a$b'>"),
        ("a.php", "<?php $a = 'R';", "it's\\", r"it\'s\\"),
        ("a.php", "<?php $a = \"R\";", "$a", r"\$a"),
    ] {
        assert_eq!(written(name, text, "", value).as_deref(), Ok(expected), "{name}: {text}");
    }
}

#[test]
fn yaml_keeps_a_port_and_quotes_other_types() {
    for value in ["5432", "0", "-1", "0.5", "true", "1.2.3", "0day", "no-reply", "12ab"] {
        assert_eq!(written("a.yaml", "a: R", "yaml", value).unwrap(), value);
    }

    // Ruby reads a symbol and two numbers.
    for value in [":k3", "1,000", "0x1,F"] {
        assert_eq!(written("a.yaml", "a: R", "", value).unwrap(), format!("\"{value}\""));
    }

    for value in
        ["", "null", "~", "No", "0123", "1e3", "0x1F", "1_000", "1.10", "1:30", "2027-01-05", "1234567890123456"]
    {
        assert_eq!(written("a.yaml", "a: R", "", value).unwrap(), format!("\"{value}\""));
    }
}

#[test]
fn unknown_format_refuses_what_one_would_change() {
    for (text, value) in [
        ("A=R\n", "k3$Xy9z"),
        ("a: R\n", "#a"),
        ("a: R\n", "0123"),
        ("a: R\n", "*a"),
        ("a: [R]\n", "a,b"),
        ("a:\n  R\n", "null"),
        ("R: a\n", "0123"),
        ("a R\n", "é"),
        ("a.R=b\n", "c=d"),
        ("A=\"$(run R)\"\n", "a b"),
        ("a=R\n", "~a"),
        ("a = \"R\"\n", "a$b"),
        ("a = 'R'\n", "a\\b"),
        ("<a b=\"R\"/>", "a&b"),
        ("[a]\nb = R\n", "5%"),
        ("host:5432:db:user:R\n", "a:b"),
        ("user R on\n", ""),
        ("# R\n", "a\nb"),
    ] {
        assert!(written("a.conf", text, "", value).is_err(), "{text}: {value}");
        assert_eq!(written("a.conf", text, "none", value).unwrap(), value);
    }
}

#[test]
fn right_value_stays_byte_for_byte() {
    for (name, text, value) in [
        ("a.conf", "A=R\n", "k3/Xy+9z=!*%@:,^"),
        ("a.conf", "a: R\n", "k3/Xy+9z=!*%@:,^"),
        ("a.conf", "a = \"R\"\n", "é #;&|(a)"),
        ("a.conf", "a = 'R'\n", "$a"),
        ("a.conf", "# a = R\n", "$a"),
        ("password", "R\n", PASSWORD),
        ("a.sh", "A=R\n", "a*!"),
        ("a.properties", "a=R\n", "a=b: #c"),
        ("a.xml", "<a>R</a>", "a>b\"'\n"),
        ("a.json", r#"{"a": "R"}"#, "it's"),
        ("a.toml", "a = '''R'''", "a\\\nb"),
        ("a.json", r#"{"port": R}"#, "5432"),
        ("", r#"{"hosts": R}"#, r#"["a", {"b": 0.50}]"#),
        ("a.yaml", "a: R", "1.0"),
        ("a.yaml", "a: b # R", "a--b"),
        (".npmrc", "//registry.example/:_authToken=R", "a--b"),
        ("", "Bearer R", PASSWORD),
        ("", "app:R@tcp(db)/shop", PASSWORD),
        ("", "User ID=a;Password=R;", "a b\\\"$"),
        ("", "R/v1", "https://a:b@c/d?e"),
        ("", "postgres://R", "a:b@c/d?e=f#g"),
        ("", "postgres://R/shop", "a:b@[::1]:5432,c:5432"),
        ("", "postgres://R@db", "a:b"),
        ("", "postgres://a:R@db", "k3-Xy_9z.~"),
        ("", "mysql://a:R@tcp(db)/shop", "k3$Xy9z=:!"),
        ("", "https://a/R/c", "b%2Fc"),
        ("", "https://a/R", "b/c"),
        ("", "https://a/R", "b/c?d=e&f=g"),
        ("", "https://a/b?R", "c=d&e=f%2B"),
        ("", "jdbc:sqlserver://a;password=R", "a/b#c"),
    ] {
        assert_eq!(written(name, text, "", value).as_deref(), Ok(value), "{name}: {text}");
    }
}

#[test]
fn part_of_a_url_is_encoded() {
    for (name, text, encoding, value, expected) in [
        ("", "postgres://a:R@db/shop", "", "k3/Xy+9z=", "k3%2FXy%2B9z%3D"),
        ("", "mongodb://a:R@db", "", "k3+Xy9zQ", "k3%2BXy9zQ"),
        ("", "amqp://a:R@db", "", "k3$&;=:!*(,)", "k3%24%26%3B%3D%3A%21%2A%28%2C%29"),
        ("", "postgres://R@db", "", "a:b/c+:", "a:b%2Fc%2B%3A"),
        ("", "postgres://a:R@db/shop", "", "50%41", "50%2541"),
        ("", "postgres://a:R@db/shop", "", "a{%3Ck#", "a%7B%253Ck%23"),
        ("", "postgres://a:R@db/shop", "none", "k3%2F", "k3%2F"),
        ("", "postgres://R:b@db", "", "a:b", "a%3Ab"),
        ("", "https://a/R/c", "", "b/c?d", "b/c%3Fd"),
        ("", "jdbc:postgresql://a/b?password=R", "", "a+b&c", "a%2Bb%26c"),
        ("", "https://a/#R", "", "a#", "a%23"),
        ("", "https://a/?b=R", "base64", "~~~", "fn5%2B"),
        ("", "redis://:R@db", "url", "a/%2F", "a%2F%252F"),
        ("a.sh", "A=redis://:\"R\"@db\n", "shell", "a/b", "a%2Fb"),
        (".env", "A=redis://:R@db\n", "", "~a", "%7Ea"),
        (".env", "A=redis://:R@db\n", "", "a$b", "a%24b"),
        ("a.conf", "url=redis://:R@db\n", "", "a$b", "a%24b"),
        ("a.conf", "url: \"redis://:R@db\"\n", "json", PASSWORD, "k3%24X%22y%2F9%23z%5C"),
    ] {
        assert_eq!(written(name, text, encoding, value).as_deref(), Ok(expected), "{text}");
    }
}

#[test]
fn doubt_in_a_url_or_a_string_is_refused() {
    for (name, text, value, expected) in [
        ("", "postgres://a:R@db", "k3%2F", Refusal::MaybeEncoded),
        ("", "https://a/?b=R", "k3%2F", Refusal::MaybeEncoded),
        ("", "mysql://a:R@tcp(db)/shop", "a@b", Refusal::UrlReader),
        (".env", "A=R", "k3$Xy9z", Refusal::DotenvReader),
        (".env.local", "A='Rb'", "k3$", Refusal::DotenvReader),
        ("", "https://R/a", "b#c", Refusal::Url),
        ("", "https://a/R", "b/../c#", Refusal::Url),
        ("", "jdbc:mariadb://a/b?password=R", "a&b", Refusal::UrlReader),
        ("", "Server=a;Password=R", "a;b", Refusal::InString),
        ("", "host=a password=R", "a b", Refusal::InString),
        ("", "password=R host=a", "", Refusal::InString),
        ("", "Server=a;Password = R", "a;b", Refusal::InString),
        ("", "-Dpassword=R", "a b", Refusal::InString),
        ("a.json", r#"{"a": "Server=b;Password=R"}"#, "a;b", Refusal::InString),
        ("a.yaml", "a: \"password 'R'\"", "it's", Refusal::InString),
        ("a.yaml", "a: Bearer R", "a #b", Refusal::Format),
        ("a.yaml", "a: |\n  B=R\n", "$b", Refusal::UnknownFormat),
        ("a.yaml", "a: |\n  b: c\n  R\n", "d:\n  e: f\n", Refusal::MaybeIndented),
        ("a.yaml", "a: b\nR\n", "c: d", Refusal::UnknownFormat),
        ("a.sh", "cat <<EOF\na=R\nEOF\n", "$b", Refusal::UnknownFormat),
        ("a.sh", "sh -c \"run R\"", "$b", Refusal::UnknownFormat),
        ("a.sh", "A=\"${B:-R}\"", "a}b", Refusal::InString),
        ("a.yaml", "a: \"b\n  R\"", " c", Refusal::Format),
        ("a.env", "A=R", "it's $b", Refusal::Format),
        ("openssl.cnf", "a=R", "$b", Refusal::UnknownFormat),
    ] {
        assert_eq!(written(name, text, "", value), Err(expected), "{name}: {text}");
    }
}

#[test]
fn json_escapes_only_where_they_are_read() {
    for (name, text, expected) in [
        ("a.yaml", "a: 'R'", Ok("k3\"''\\")),
        ("a.php", "<?php $a = 'R';", Ok(r#"k3"\'\\"#)),
        ("a.conf", "a: 'R'", Err(Refusal::UnknownFormat)),
        ("a.conf", "a: \"R\"", Ok(r#"k3\"\u0027\\"#)),
        ("a.conf", "a: '{\"b\": \"R\"}'", Ok(r#"k3\"\u0027\\"#)),
        ("a.yaml", "a: '{\"b\": \"R\"}'", Ok(r#"k3\"\u0027\\"#)),
        ("a.conf", "A=\"R\"", Err(Refusal::UnknownFormat)),
        ("a.sh", "run \"a R\"", Ok(r#"k3\"'\\"#)),
        ("a.sh", "cat <<EOF\n{\"a\": \"R\"}\nEOF", Err(Refusal::UnknownFormat)),
        ("a.sh", "cat <<'EOF'\n{\"a\": \"R\"}\nEOF", Ok(r#"k3\"\u0027\\"#)),
        ("a.js", "a = 'R'", Ok(r#"k3\"\u0027\\"#)),
        ("", "a=R", Ok(r#"k3\"\u0027\\"#)),
    ] {
        assert_eq!(written(name, text, "json", "k3\"'\\"), expected.map(str::to_owned), "{name}: {text}");
    }
}

#[test]
fn named_format_wins_over_the_files_name() {
    for (text, encoding, expected) in [
        ("a: R", "yaml", "\"#$\""),
        ("a = R", "toml", "\"#$\""),
        ("a=R", "dotenv", "'#$'"),
        ("a = \"\"\"R\"\"\"", "ini", "#$"),
        ("$a = \"R\";", "php", "#\\$"),
        ("R", "yaml", "#$"),
    ] {
        assert_eq!(written("a.xml", text, encoding, "#$").as_deref(), Ok(expected), "{encoding}");
    }
}

/// Returns the whole text.
fn filled(name: &str, text: &str, encoding: &str, value: &str) -> Result<String, Refusal> {
    let encoded = Encoding::parse(encoding).unwrap_or(Encoding::None).apply(value.as_bytes())?;
    let filled = outline(text, encoding).fill(holder(name), std::iter::repeat(&encoded[..]), usize::MAX);

    Ok(String::from_utf8(filled.map_err(|unfit| unfit.refusal)?.to_vec()).unwrap())
}

#[test]
fn block_of_yaml_keeps_the_last_line_break() {
    for (name, text, expected) in [
        ("a.yaml", "a: |-\n  R\nb: c\n", "a: |\n  one\n  two\n  \nb: c\n"),
        ("config", "a: |-\n  R\nb: c\n", "a: |\n  one\n  two\n  \nb: c\n"),
        ("a.yaml", "a: |-\n  b: |-\n    R\n", "a: |\n  b: |\n    one\n    two\n    \n"),
        ("a.yaml", "a: |-\n  b: |-\n    R\n  c: d\n", "a: |-\n  b: |\n    one\n    two\n    \n  c: d\n"),
    ] {
        assert_eq!(filled(name, text, "", "one\ntwo\n").as_deref(), Ok(expected), "{name}: {text}");
    }

    assert_eq!(filled("a.yaml", "a: |\n  R\nb: c\n", "", "").unwrap(), "a: |\n  \nb: c\n");
    assert_eq!(filled("a.yaml", "a: |-\n  R\n", "", "one\ntwo").unwrap(), "a: |-\n  one\n  two\n");
}

#[test]
fn bytes_without_an_encoding_keep_their_last_line_break_in_a_block() {
    let in_block = |value| filled("a.yaml", "a: |-\n  # b\n  R\n", "none", value).unwrap();

    assert_eq!(in_block("one\ntwo\n"), "a: |\n  # b\n  one\n  two\n  \n");
    assert_eq!(in_block("one\n"), "a: |-\n  # b\n  one\n  \n");
}

#[test]
fn only_a_header_of_yaml_opens_a_block() {
    for (first_line, is_block) in [
        ("a: |", true),
        ("a: !!binary &b |2+ # c", true),
        ("\"a\": |\r", true),
        ("- |", true),
        ("--- |", true),
        ("a:\n |", true),
        ("[ -f a ] || {", false),
        ("\"$a\" |", false),
        ("{ a; } |", false),
        ("| b", false),
    ] {
        let filled = filled("config", &format!("{first_line}\n  echo \"R\"\n"), "none", "one\ntwo").unwrap();

        assert_eq!(filled.contains("one\n  two"), is_block, "{first_line}");
    }
}

#[test]
fn remedy_has_the_line_to_write() {
    let place = &places("a.conf", "A=R", "")[0];
    let remedy = place.remedy(&place.risk().unwrap(), "kv/a#k");

    assert!(remedy.starts_with("If a shell reads the text, write ${vault:kv/a#k encode=shell}. "), "{remedy}");
}

#[test]
fn remedy_fits_its_place() {
    for (name, text, value, expected) in [
        ("a.sh", "cat <<EOF\na='R'\nEOF\n", "$b", "Assign the reference to a variable before"),
        ("a.yaml", "a: |\n  b: R\n  c: d", "#b", "If the block holds YAML"),
        ("", "jdbc:mariadb://a/b?password=R", "a^b", "If the application decodes the URL"),
        ("grafana.ini", "[security]\na = R\n", "k3#X", "If Grafana reads the text"),
    ] {
        let refusal = written(name, text, "", value).unwrap_err();
        let remedy = places(name, text, "")[0].remedy(&refusal, "kv/a#k");
        assert!(remedy.starts_with(expected), "{text}: {remedy}");
    }

    assert_eq!(written("a.sh", "cat <<EOF\na=\"R\"\nEOF\n", "shell", "$b").unwrap(), "\\$b");
}

#[test]
fn text_that_another_program_reads_is_refused() {
    for (text, value) in [
        ("cat <<EOF\nby 'R';\nEOF\n", "a$b"),
        ("cat <<EOF\n# R\nEOF\n", "a$b"),
        ("run \"a\nby 'R'\nb\"\n", "a`b`"),
        ("sh -c 'echo R'", "a$b"),
        ("sh -c \"echo R\"", "a;b"),
        ("sed \"s/a/R/\" b", "a&b"),
        ("sed s/a/R/ b", "a/b"),
        ("printf \"R\"", "a%b"),
    ] {
        assert_eq!(written("a.sh", text, "", value), Err(Refusal::UnknownFormat), "{text}");
    }
}

#[test]
fn no_encoding_is_told_that_would_split_a_text() {
    let told = |text| places("a.sh", text, "")[0].told_encoding();

    assert_eq!(["A=R", "A='R'", "A=\"b=R\""].map(told), [Some(Encoding::Shell); 3]);
    assert_eq!(["A='b=c;d=R'", "echo $(( R + 1 ))"].map(told), [None; 2]);
}

mod fuzz {
    use super::*;
    use crate::quotes::REFERENCE;

    #[test]
    fn each_text_has_places() {
        let seeds = [
            "a:\n  - b: 'R' # R\n    c: |-\n      R\n  d: {e: \"R\", f: [R]}\n",
            "A=R\ncat <<EOF\nR\nEOF\nrun \"é R\" 'R' https://R:R@R/R?a=R#R",
            "<a b=\"R\"><!-- R --><![CDATA[R]]>R</a>",
            "[a]\nb = \"\"\"R\"\"\"\nc=R\\\n R\n/* R */",
        ];

        fuzzing::text(&seeds, |text| {
            let text = Some(text).filter(|text| !text.contains(REFERENCE))?;

            for encoding in ["", "json", "yaml", "toml", "xml", "properties", "ini", "dotenv", "shell", "mysql", "php"]
            {
                for place in [places("a.yaml", text, encoding), places("", text, encoding)].concat() {
                    let written = place.write(b"word").unwrap();
                    assert!(matches!(&*written.bytes, b"word" | b"\"word\""));
                }
            }
            Some(())
        });
    }
}
