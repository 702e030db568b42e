//! A value stays a string in every template, whatever characters it contains.

use minijinja::context;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::image::Image;
use crate::quote::quote;
use crate::templates::{TEMPLATES, environment};

const PLACEHOLDER: &str = "placeholder";

/// Separated by `|`. YAML 1.1 or 1.2 reads these as another type.
const OTHER_TYPES: &str = "|~|null|yes|No|on|OFF|y|True|1|+1|-1|1.5|.5|1e3|0x1f|0o7|1_000|12:30|2026-11-28|.inf|=|<<";
/// Syntax of YAML and MiniJinja, line breaks, and characters that YAML does not allow.
const SYNTAX: [&str; 34] = [
    " ",
    ": ",
    ":",
    " #",
    "#",
    "\"",
    "'",
    "\\",
    "*",
    "&",
    "!",
    "%",
    "@",
    "`",
    "[a]",
    "{a}",
    ", ",
    "-",
    "?",
    "|",
    ">",
    "$",
    "{{ secret }}",
    "{%",
    "\n",
    "\n---\n",
    "\r",
    "\t",
    "\0",
    "\u{7f}",
    "\u{85}",
    "\u{2028}",
    "\u{feff}",
    "é日😀",
];

/// The objects of all profiles, with `text` in every setting. No flag is checked, so only the quoting protects them.
fn objects_with(text: &str) -> Vec<Value> {
    let mut all = Vec::new();
    for (_, profile) in Profile::ALL {
        for watch_namespace in [format!("~{text}"), format!("a{text}")] {
            let images = Image::ALL.map(|(_, image)| (image, text.to_owned())).into();
            let settings = Settings {
                namespace: text.to_owned(),
                watch_namespace,
                vault_addr: given(text),
                secret: text.to_owned(),
                tls_secret: given(text),
                prometheus_namespace: text.to_owned(),
                pki_mount: text.to_owned(),
                controller_namespace: given(text),
                bindings: true,
                token_review: true,
                ..Settings::defaults(profile, Mode::Token, images)
            };

            let files = output::one_profile(&settings).unwrap();
            // The dashboard and the alerts are long, and the same for all values.
            let files = files.iter().filter(|file| !file.path.contains("dashboard") && !file.path.contains("rule"));
            all.extend(files.flat_map(|file| objects(&file.text)));
        }
    }

    for file in all.iter_mut().filter_map(|object| object.get_mut("data")?.get_mut("kubernetes-vault.yml")) {
        *file = serde_yaml::from_str(file.as_str().unwrap()).unwrap();
    }

    all
}

fn replace_placeholder(value: &mut Value, text: &str) {
    match value {
        Value::String(string) => *string = string.replace(PLACEHOLDER, text),
        Value::Sequence(items) => items.iter_mut().for_each(|item| replace_placeholder(item, text)),
        Value::Mapping(fields) => fields.values_mut().for_each(|field| replace_placeholder(field, text)),
        _ => {}
    }
}

fn odd_string() -> impl Strategy<Value = String> {
    let other_type = prop::sample::select(OTHER_TYPES.split('|').collect::<Vec<_>>()).prop_map(str::to_owned);
    let part = prop_oneof![
        3 => prop::sample::select(&SYNTAX[..]).prop_map(str::to_owned),
        2 => "[a-z$./:@_-]{1,3}",
        1 => other_type,
        1 => any::<char>().prop_map(String::from),
    ];
    prop::collection::vec(part, 1..5).prop_map(|parts| parts.concat())
}

fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(cases) }
}

#[test]
fn values_stay_strings_in_every_object() {
    let with_placeholder = Value::Sequence(objects_with(PLACEHOLDER));
    // No flag accepts an empty string, and templates treat one as not set.
    proptest!(seeded(24), |(text in odd_string().prop_filter("empty", |text| !text.is_empty()))| {
        let mut expected = with_placeholder.clone();
        replace_placeholder(&mut expected, &text);
        prop_assert_eq!(Value::Sequence(objects_with(&text)), expected);
    });
}

#[test]
fn parsers_read_the_same_string() {
    let check = |text: &str| {
        let quoted = quote(text);
        assert!(quoted.bytes().all(|byte| (b' '..=b'~').contains(&byte)), "{quoted}");
        let read = &objects(&format!("key: {quoted}\nlist: [{quoted}]\n{quoted}: 1\n"))[0];
        assert!(read["key"] == text && read["list"][0] == text && read[text] == 1, "{quoted}: {read:?}");
    };
    SYNTAX.into_iter().chain(OTHER_TYPES.split('|')).for_each(check);
    proptest!(seeded(2000), |(text in odd_string())| check(&text));
}

/// Our parser reads YAML 1.2, in which `no` is a string. The suite `manifests` also tries kubectl.
#[test]
fn other_types_of_yaml_1_1_are_quoted() {
    for text in OTHER_TYPES.split('|') {
        assert_eq!(quote(text), format!("\"{text}\""));
    }
}

/// In `prefix-{{ value }}`, the quotes would become part of the string.
#[test]
fn every_expression_is_a_whole_scalar() {
    for (name, source) in TEMPLATES {
        for line in source.lines().map(str::trim).filter(|line| !line.starts_with('#')) {
            let Some((before, rest)) = line.split_once("{{") else { continue };
            let (_, after) = rest.split_once("}}").unwrap();
            let is_value = (before.is_empty() || before == "- " || before.ends_with(": ")) && after.is_empty();
            assert!(is_value || (before.ends_with(": [") && after == "]"), "{name}: {line}");
        }
    }
}

#[test]
fn undefined_and_unset_variables_are_errors() {
    for source in ["{{ typo }}", "{% if typo %}{% endif %}", "{{ 'a' ~ typo }}", "{{ unset }}", "{{ 'a' | safe }}"] {
        assert!(environment().unwrap().render_str(source, context! { unset => () }).is_err(), "{source}");
    }
}
