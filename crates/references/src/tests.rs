//! The columns of `cases.tsv` that do not need an API server.

use crate::line::{self, Line, Target};
use crate::text::{self, Piece};
use crate::variable::is_reference;

fn in_a_line(value: &str) -> &'static str {
    if Line::parse(&format!("a={value}"), line::file, &|_| None).is_ok() { "reference" } else { "refused" }
}

fn in_an_object(value: &str) -> &'static str {
    let pieces = text::scan(value);
    let mut verdict = if pieces.len() == 1 { "text" } else { "escaped" };
    for piece in pieces {
        let target = Target::Part { number: 0, origin: String::new(), is_in_file: false };
        match piece {
            Piece::Text(_) => {}
            Piece::Reference { words, .. } if Line::new(target, words.split_whitespace(), &|_| None).is_ok() => {
                verdict = "reference";
            }
            Piece::Reference { .. } | Piece::Invalid { .. } => return "refused",
        }
    }

    verdict
}

#[test]
fn each_place_agrees_with_the_table() {
    for row in include_str!("../cases.tsv").lines().filter(|row| !row.starts_with('#')) {
        let [_, validating, explain, line, object, value] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("{row} lacks a column");
        };
        let reported = if is_reference(value) { "reported" } else { "text" };
        assert_eq!([reported, in_a_line(value), in_an_object(value)], [explain, line, object], "{value}");
        assert_eq!(validating == "refused", explain == "reported", "{value}");
    }
}

#[test]
fn ampersand_that_json_has_escaped_separates_parameters() {
    for text in [r"pki/issue/a?b=c\u0026d=e#k", r"pki/issue/a?b=c\\u0026d=e#k"] {
        assert_eq!(crate::parse(text), crate::parse("pki/issue/a?b=c&d=e#k"));
    }
}
