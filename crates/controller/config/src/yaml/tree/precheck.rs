//! Refuses a text before the parser sees it. The parser reads a whole document at once, and has no limits of its own.

use std::collections::HashMap;

use super::limits::{Exceeded, MAX_DEPTH, MAX_SEPARATORS};

/// The line breaks of the parser.
const BREAKS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// The first limit that `yaml` exceeds, and the byte offset if there is one place.
pub(super) fn exceeded(yaml: &str) -> Option<(Exceeded, Option<usize>)> {
    let at = |limit: Exceeded, offset: Option<usize>| offset.map(|offset| (limit, Some(offset)));
    at(Exceeded::Depth, deeper_than(yaml, MAX_DEPTH))
        .or_else(|| at(Exceeded::TagDirective, tag_directive(yaml)))
        .or_else(|| (separators(yaml) > MAX_SEPARATORS).then_some((Exceeded::Separators, None)))
        .or_else(|| at(Exceeded::RepeatedAnchor, misread_alias(yaml)))
}

fn is_blank(c: char) -> bool {
    c == ' ' || c == '\t' || BREAKS.contains(&c)
}

fn is_in_anchor(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-' || c == '_'
}

fn tag_directive(yaml: &str) -> Option<usize> {
    let starts_line = |offset: &usize| *offset == 0 || yaml[..*offset].ends_with(BREAKS);
    yaml.match_indices("%TAG").map(|(offset, _)| offset).find(starts_line)
}

/// Counts the characters that can start a node, also in quotes and comments.
fn separators(yaml: &str) -> usize {
    let dashes = yaml.match_indices('-').filter(|(offset, _)| yaml[offset + 1..].starts_with(is_blank));
    dashes.count() + yaml.bytes().filter(|byte| b",:?[{".contains(byte)).count()
}

/// Finds an alias of an anchor's second definition, if any other definition follows that one.
fn misread_alias(yaml: &str) -> Option<usize> {
    // For each name: the offset of its latest definition, unless that is its first.
    let mut anchors: HashMap<&str, Option<usize>> = HashMap::new();
    let mut last_anchor = 0;

    let mut first_used = None::<usize>;
    let mut is_comment = false;
    for (offset, c) in yaml.char_indices() {
        let starts_word = || offset == 0 || yaml[..offset].ends_with(|c| is_blank(c) || "[{,".contains(c));
        let name = || yaml[offset + 1..].split(|c| !is_in_anchor(c)).next().filter(|name| !name.is_empty());
        match c {
            _ if is_comment => is_comment = !BREAKS.contains(&c),
            '#' => is_comment = starts_word(),
            '&' | '*' if starts_word() => {
                let Some(name) = name() else { continue };
                if c == '&' {
                    anchors.entry(name).and_modify(|again| *again = Some(offset)).or_default();
                    last_anchor = offset;
                } else {
                    first_used = first_used.into_iter().chain(anchors.get(name).copied().flatten()).min();
                }
            }
            _ => {}
        }
    }

    first_used.filter(|definition| *definition < last_anchor)
}

/// Where a character is, inside of `[...]` or `{...}`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    BetweenTokens,
    Plain,
    Comment,
    SingleQuoted,
    DoubleQuoted,
    Escape,
    Anchor,
    Tag,
    VerbatimTag,
}

impl Place {
    /// The place after `c`, by the rules of the parser's scanner.
    fn after(self, previous: char, c: char) -> Self {
        match (self, c) {
            // A plain scalar ends with ": ".
            (Self::Plain, _) if previous == ':' && is_blank(c) => Self::BetweenTokens,
            (Self::Plain, '#') if is_blank(previous) => Self::Comment,
            (Self::Plain, ',' | '[' | ']' | '{' | '}')
            | (Self::SingleQuoted, '\'')
            | (Self::DoubleQuoted, '"')
            | (Self::Tag, ',')
            | (Self::VerbatimTag, '>') => Self::BetweenTokens,
            (Self::Comment, _) if BREAKS.contains(&c) => Self::BetweenTokens,
            (Self::DoubleQuoted, '\\') => Self::Escape,
            (Self::Escape, _) | (Self::BetweenTokens, '"') => Self::DoubleQuoted,
            (Self::Tag, '<') => Self::VerbatimTag,
            (Self::Tag | Self::BetweenTokens, _) if is_blank(c) => Self::BetweenTokens,
            (Self::Anchor, _) if !is_in_anchor(c) => Self::BetweenTokens,
            (Self::BetweenTokens, '\u{feff}') if BREAKS.contains(&previous) => self,
            (Self::BetweenTokens, ',' | '[' | ']' | '{' | '}' | '?' | ':') => self,
            (Self::BetweenTokens, '#') => Self::Comment,
            (Self::BetweenTokens, '\'') => Self::SingleQuoted,
            (Self::BetweenTokens, '&' | '*') => Self::Anchor,
            (Self::BetweenTokens, '!') => Self::Tag,
            (Self::BetweenTokens, _) => Self::Plain,
            _ => self,
        }
    }
}

/// The offset at which brackets may be nested deeper than `limit`. It never misses such a place. It can count
/// a bracket that a quoted string opens and does not close.
///
/// Only the parser knows whether a bracket outside of all others opens a list, or is a part of a string. So each one
/// starts a reading of the text that follows. Of readings at the same place only the deepest matters, so there are few.
fn deeper_than(yaml: &str, limit: usize) -> Option<usize> {
    let mut readings = Vec::<(Place, usize)>::new();
    let mut next = Vec::new();
    let mut previous = ' ';
    for (offset, c) in yaml.char_indices() {
        if matches!(c, '[' | '{') {
            readings.push((Place::BetweenTokens, 0));
        }

        for (place, depth) in readings.drain(..) {
            let place = place.after(previous, c);
            let depth = match (place, c) {
                (Place::BetweenTokens, '[' | '{') => depth + 1,
                (Place::BetweenTokens, ']' | '}') => depth - 1,
                _ => depth,
            };

            match next.iter_mut().find(|(other, _)| *other == place) {
                _ if depth > limit => return Some(offset),
                Some((_, deepest)) => *deepest = depth.max(*deepest),
                None if depth > 0 => next.push((place, depth)),
                None => {}
            }
        }

        std::mem::swap(&mut readings, &mut next);
        previous = c;
    }

    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_yaml::Value;

    use super::*;

    fn depth(value: &Value) -> usize {
        match value {
            Value::Sequence(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
            // `[a: b]` has a mapping without brackets.
            Value::Mapping(entries) => entries.values().map(depth).max().unwrap_or(0),
            Value::Tagged(tagged) => depth(&tagged.value),
            _ => 0,
        }
    }

    /// List items in which a bracket or a quote is not what it seems.
    const ITEMS: [&str; 17] = [
        "']'",
        "'a'']'",
        "'\\'",
        r#""]""#,
        r#""\"]""#,
        r#""\\""#,
        "it's",
        "a \"b",
        "a#b",
        "a # ]\n",
        "a # ]\u{2028}",
        "a:'b",
        "a: ']'",
        "&a ']'",
        "!it's ']'",
        "!<a]> ']'",
        "\n\u{feff}']'",
    ];

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(500) })]
        #[test]
        fn no_bracket_that_the_parser_sees_is_missed(
            head in prop::sample::select(&["", "a: it's\n", "a: |\n  \"[\n", "a: b\n  'c [\n"][..]),
            items in prop::collection::vec(prop::sample::select(&ITEMS[..]), 1..8),
        ) {
            let opened: String = items.iter().map(|item| format!("[{item}, ")).collect();
            let yaml = format!("{head}key: {opened}{}", "]".repeat(items.len()));
            prop_assert_eq!(depth(&serde_yaml::from_str(&yaml).unwrap()), items.len());
            prop_assert!(deeper_than(&yaml, items.len() - 1).is_some(), "{}", yaml);
        }
    }

    #[test]
    fn brackets_in_strings_and_comments_do_not_add_up() {
        let binding = "# it's [not closed :-[\n- {name: \"a [1]\", approles: ['{namespace}.*'], namespaces: [it's]}\n";
        assert!(deeper_than(&binding.repeat(200), 8).is_none());
    }

    #[test]
    fn only_aliases_that_the_parser_misreads_are_refused() {
        for (yaml, meant) in [
            ("[&a x, &a y, &b z, *a]", "[x, y, z, y]"),
            ("[&a x, &a y, *a, &a z]", "[x, y, y, z]"),
            ("[&a x, &a y, *a]", "[x, y, y]"),
            ("[&a x, *a, &a y, &b z, *b]", "[x, x, y, z, z]"),
            ("[&a x, # &a\n &b y, *a]", "[x, y, x]"),
        ] {
            let read = |yaml: &str| serde_yaml::from_str::<Value>(yaml).unwrap();
            assert_eq!(misread_alias(yaml).is_some(), read(yaml) != read(meant), "{yaml}");
        }
    }
}
