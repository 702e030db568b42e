//! A real parser reads exactly the value that Vault holds, or the init container has refused it.
//!
//! `make test-parsers` sets KV_PARSERS to the number of random values, and installs all parsers. Without that variable,
//! the test uses fewer values, and only the parsers that need no package. KV_PARSERS_SEED selects other values.

mod advice;
mod places;
mod readers;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
use serde_json::json;

use self::places::{FORMATS, Format, Holder, UNKNOWN};
use self::readers::{Parser, Strings};
use super::{MOUNTED, Mounted};
use crate::secrets::plan::read;
use crate::secrets::read_vault::values::Values;
use crate::secrets::tree::File;
use crate::secrets::write_files::render::{Trees, render};
use crate::variables::Command;

/// Each place holds this without any help. What a parser reads with it shows where the value belongs.
const MARKER: &str = "7351";

/// The short run takes one of this many values.
const SHORT_STEP: usize = 7;

/// A shorter value may be a part of a refusal by chance.
const DISTINCT_BYTES_MIN: usize = 6;

const FAULTS_SHOWN_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    /// The file's name or the URL tells the format.
    Told,
    /// The reference names the right encoding, and the file's name tells nothing.
    Named,
    Unknown,
    /// The reference names `json`, whatever the format is.
    JsonTold,
    JsonUnknown,
}

const WAYS: [Way; 5] = [Way::Told, Way::Named, Way::Unknown, Way::JsonTold, Way::JsonUnknown];

/// A text that the init container has written.
struct Case<'a> {
    place: &'static str,
    way: Way,
    value: &'a str,
    text: String,
}

/// The examples of each fault, by its place and its kind.
type Faults = BTreeMap<String, Vec<String>>;

#[test]
fn parser_reads_the_value_or_it_is_refused() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<usize>().unwrap());
    let count = number("KV_PARSERS");
    let seed = number("KV_PARSERS_SEED").unwrap_or(1) as u64;
    let generated = values::generated(seed, count.map_or(2, |count| count / 5));
    let others =
        values::all(seed, count.unwrap_or(100)).into_iter().step_by(if count.is_some() { 1 } else { SHORT_STEP });
    let values = Vec::from_iter(others.chain(generated.clone()));

    let mut faults = Faults::new();
    println!("{} values, exact / refused\n{:40}{}", values.len(), "", row(WAYS.map(|way| format!("{way:?}"))));
    for format in FORMATS.iter().filter(|format| format.parsers.iter().any(|parser| parser.is_installed())) {
        let results = WAYS.map(|way| (way, write_all(format, way, &values, &generated, &mut faults)));

        for parser in format.parsers.iter().filter(|parser| parser.is_installed()) {
            let own = || results.iter().filter(|(way, _)| way.is_read_by(*parser));
            let exact = compare(format, *parser, &Vec::from_iter(own().flat_map(|(_, (cases, _))| cases)), &mut faults);

            let counts = WAYS.map(|way| {
                let refused = own().find(|(other, _)| *other == way).map_or(0, |(_, (_, refused))| *refused);
                format!("{} / {refused}", exact.iter().filter(|one| **one == way).count())
            });
            println!("{:14}{:26}{}", format.name, format!("{parser:?}"), row(counts));
        }
    }

    for (fault, examples) in &faults {
        println!("{fault}, {} times: {}", examples.len(), examples[..examples.len().min(FAULTS_SHOWN_MAX)].join(", "));
    }
    assert!(faults.is_empty(), "a value is wrong, or is refused without need");
}

fn row(cells: [String; WAYS.len()]) -> String {
    cells.map(|cell| format!("{:>15}", if cell == "0 / 0" { "-" } else { &cell })).concat()
}

impl Way {
    /// dotenv-expand loads only a file named `.env`, and `encode=dotenv` states that it does not.
    fn is_read_by(self, parser: Parser) -> bool {
        match parser {
            Parser::Node("dotenv-expand") => matches!(self, Self::Told | Self::JsonTold),
            // In an unknown format, `encode=json` states that the reader knows these escapes.
            Parser::Node(_) => self != Self::JsonUnknown,
            _ => true,
        }
    }
}

impl Format {
    fn text(&self, place: &str, reference: &str) -> String {
        [self.around.0, &place.replace('R', reference), self.around.1].concat()
    }

    fn has(&self, way: Way, place: &str) -> bool {
        let is_told = self.holder != UNKNOWN || self.encoding == "url";
        let reads_json = matches!(self.encoding, "json" | "yaml" | "toml");
        // `encode=json` adds quotes after `: `, which are a part of the value in other formats.
        let gets_quotes = !reads_json && place.ends_with(": R");
        // Only TOML's own rules make a string of a bare word.
        let is_unknown = self.encoding != "url" && (self.encoding, place) != ("toml", "a = R");

        match way {
            _ if self.holder == Holder::DotEnv => matches!(way, Way::Told | Way::Named),
            Way::Told => is_told,
            // `encode=shell` is invalid in the first two, and adds quotes to the text of a here-document.
            Way::Named => self.encoding != "shell" || !["$(", "\"x\n", "<<"].iter().any(|start| place.contains(start)),
            Way::Unknown => is_unknown,
            Way::JsonTold => is_told && !gets_quotes,
            // In double quotes, `encode=json` states that the unknown format reads these escapes.
            Way::JsonUnknown => {
                is_unknown && !gets_quotes && (reads_json || !place.contains('"') || place.contains("A=\""))
            }
        }
    }
}

/// Returns what the init container has written, and how often it has refused.
fn write_all<'a>(
    format: &Format,
    way: Way,
    values: &'a [String],
    generated: &[String],
    faults: &mut Faults,
) -> (Vec<Case<'a>>, usize) {
    let mut cases = Vec::new();
    let mut refused = 0;

    for &(place, holds) in format.places.iter().filter(|(place, _)| format.has(way, place)) {
        let write = writer(format, place, way);
        for value in values {
            let refusal = match write(value) {
                Ok(text) => {
                    cases.push(Case { place, way, value, text });
                    continue;
                }
                Err(refusal) => refusal,
            };

            refused += 1;
            let mut add = |fault| {
                let key = format!("{} {place:?}, {way:?}: {fault}", format.name);
                faults.entry(key).or_default().push(format!("{value:?}"));
            };
            if value.len() >= DISTINCT_BYTES_MIN && refusal.contains(value) {
                add("the refusal shows the value");
            }
            // A password needs no help in these formats, unless it looks percent-encoded. It is no host name.
            let is_usual = matches!(format.encoding, "yaml" | "json" | "url") && !place.contains("@R/");
            let is_ordinary = way == Way::Told && is_usual && generated.contains(value);
            let may_be_encoded = could_be_percent_encoded(value) && refusal.contains("already percent-encoded");
            if places::is_word(value) || (way == Way::Named || is_ordinary) && holds(value) && !may_be_encoded {
                add("refused, but the place can hold it");
            }
        }
    }

    (cases, refused)
}

/// Each `%` starts an escape, and each other character is one that RFC 3986 lets an encoder leave.
fn could_be_percent_encoded(value: &str) -> bool {
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;

    value.contains('%')
        && value.split('%').skip(1).all(is_escape)
        && value.chars().all(|c| c.is_ascii_alphanumeric() || "%-._~!$&()*+,;=:@/?".contains(c))
}

/// Returns a function from Vault's value to the application's text, or to the refusal.
fn writer(format: &Format, place: &str, way: Way) -> impl Fn(&str) -> Result<String, String> {
    let options = match way {
        Way::Told | Way::Unknown => String::new(),
        Way::Named => format!(" encode={}", format.encoding),
        Way::JsonTold | Way::JsonUnknown => " encode=json".to_owned(),
    };
    let holder = match format.holder {
        Holder::File(_) if !matches!(way, Way::Told | Way::JsonTold) => UNKNOWN,
        holder => holder,
    };

    text_writer(holder, &format.text(place, "R"), &options)
}

/// `R` stands for the reference, which has these options.
fn text_writer(holder: Holder, text: &str, options: &str) -> impl Fn(&str) -> Result<String, String> + use<> {
    let content = text.replace('R', &format!("${{vault:kv/a#k{options}}}"));
    let line = format!("app/VAULT_REFERENCE_0_1=kv/a#k{options}");
    let pod_text = format!("app variable A\n{}", text.replace('R', "$(VAULT_REFERENCE_0_1)"));
    let whole = format!(".env=kv/a format=env{options}");

    let in_secret = |description| vec![("POD_OBJECTS", description), ("SECRET_RESOLVE", "secret/a")];
    let (key, variables) = match holder {
        Holder::File(name) => (Some(name), in_secret(MOUNTED)),
        Holder::Key => (Some("k"), in_secret("container app\nenv A\nsecret/a required key 0 k")),
        Holder::Variable => (None, vec![("SECRET_ENV", line.as_str()), ("POD_TEXT_0", &pod_text)]),
        Holder::DotEnv => (None, vec![("SECRET_FILES", whole.as_str())]),
    };

    let path = key.map(|key| format!("secret/a/{key}"));
    let mounted = Mounted::new(path.as_deref().map(|path| (path, content.as_bytes())).as_slice());
    let plan = read(&mounted.get(&variables), Command::Init).map(Option::unwrap).map_err(|error| error.what);

    let text = text.to_owned();
    move |value| {
        let plan = plan.as_ref()?;
        let keys = if holder == Holder::DotEnv { json!({"A": value, "Z": "end"}) } else { json!({"k": value}) };
        let values = Values::parse(&keys.to_string()).unwrap();
        let trees = render(plan, &[(0, &values)], &Trees::default()).map_err(|error| error.what)?;

        let content = |file: &File| String::from_utf8(file.content.to_vec()).unwrap();
        let variable = || content(&trees.env["app.env"]).split('\'').nth(1).unwrap().to_owned();
        Ok(match holder {
            Holder::File(name) => content(&trees.copies[0][name]),
            Holder::DotEnv => content(&trees.files[".env"]),
            Holder::Key => variable(),
            Holder::Variable => text.replace('R', &variable()),
        })
    }
}

/// Returns the way of each case that the parser reads exactly.
fn compare(format: &Format, parser: Parser, cases: &[&Case<'_>], faults: &mut Faults) -> Vec<Way> {
    let marked = BTreeMap::from_iter(format.places.iter().map(|(place, _)| (*place, format.text(place, MARKER))));
    let texts: BTreeSet<&str> =
        marked.values().chain(cases.iter().map(|case| &case.text)).map(String::as_str).collect();
    let texts = Vec::from_iter(texts);
    let results: BTreeMap<&str, Strings> = texts.iter().copied().zip(parser.read(&texts)).collect();

    let mut exact = Vec::new();
    for case in cases {
        let has_inner_url = format.encoding != "url" && case.place.contains("://");
        let read = |text: &str| if has_inner_url { with_url_parts(&results[text]) } else { results[text].clone() };
        let expected = read(&marked[case.place]).filter(|strings| strings.concat().contains(MARKER));
        let expected = expected.unwrap_or_else(|| panic!("{parser:?} cannot read {:?}", case.place));

        let found = read(&case.text).map(sorted);
        let is_read = |value: &String| found == Some(sorted(expected.iter().map(|one| one.replace(MARKER, value))));
        // A block without a line has no line break either.
        let is_empty_block = case.value.is_empty()
            && found == Some(sorted(expected.iter().map(|one| one.replace(&format!("{MARKER}\n"), ""))));
        let is_kept = is_empty_block || is_kept_url_part(format, case) || is_kept_json(format, case);
        if meanings(format, case).iter().any(is_read) || is_kept {
            exact.push(case.way);
        } else {
            let key = format!("{} {:?}, {:?}: {parser:?} reads another value", format.name, case.place, case.way);
            faults.entry(key).or_default().push(format!("{:?}", case.value));
        }
    }

    exact
}

fn sorted(strings: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut strings = Vec::from_iter(strings);
    strings.sort();
    strings
}

/// Splits each URL among the strings.
fn with_url_parts(strings: &Strings) -> Strings {
    let split = |string: &String| {
        if !string.contains("://") {
            return Some(vec![string.clone()]);
        }

        // A shell prints its words in brackets.
        readers::url(string.trim_start_matches('[').trim_end_matches("][end]"))
    };

    Some(strings.as_ref()?.iter().map(split).collect::<Option<Vec<_>>>()?.concat())
}

/// What a parser may read in place of the marker.
fn meanings(format: &Format, case: &Case<'_>) -> Vec<String> {
    let mut meanings = vec![case.value.to_owned()];

    // The block's own line break then is the value's.
    if case.place.contains("|\n") {
        meanings.extend(case.value.strip_suffix('\n').map(str::to_owned));
    }

    let is_escape = |rest: &str| rest.get(..2).is_some_and(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()));
    let is_encoded = case.value.contains('%') && case.value.split('%').skip(1).all(is_escape);
    // A host, a path or a fragment may be stored with its percent-encoding.
    let is_location = ["@R/", "db/R", "a/R", "#R"].iter().any(|part| case.place.contains(part));
    if is_encoded && is_location && !(case.way == Way::Named && format.encoding == "url") {
        let decode = |value: &str| percent_decode_str(value).decode_utf8_lossy().into_owned();
        meanings.extend([decode(case.value), decode(&case.value.replace('+', " "))]);
    }

    meanings
}

/// Whether the value stands for more than one part of a URL, as users intend with a host, a path or `USER:PASSWORD`.
fn is_kept_url_part(format: &Format, case: &Case<'_>) -> bool {
    let Case { place, value, .. } = case;
    let has_query = value.split_once('?').is_some_and(|(_, query)| query.contains('='));

    if place.contains("//R@") {
        return readers::url(&case.text).is_some_and(|parts| parts[..2].join(":") == *value && parts[2] == "db");
    }

    let has_more_parts = if place.contains("@R/") {
        (value.is_empty() || value.contains([':', '@', '/', '[', ']'])) && !value.contains('?')
    } else if place.contains("//db/") && place.contains("/R") {
        value.split('/').any(|segment| matches!(segment, "." | "..")) || has_query && place.ends_with('R')
    } else {
        false
    };

    has_more_parts && !value.contains('#') && case.text == format.text(place, value)
}

/// Whether a number, a list or an object stands unchanged in a place that takes one. A parser prints it in its own way.
fn is_kept_json(format: &Format, case: &Case<'_>) -> bool {
    let has_no_quotes = [": R", ", R]", "= R"].iter().any(|end| case.place.ends_with(end));
    let is_bare = matches!(format.encoding, "json" | "toml") && has_no_quotes;
    let is_json = serde_json::from_str::<serde_json::Value>(case.value).is_ok_and(|value| !value.is_string());

    is_bare && is_json && case.text == format.text(case.place, case.value)
}
