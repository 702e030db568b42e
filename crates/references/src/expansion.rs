//! The places of `$(NAME)` in a variable or an argument. The kubelet puts the value of that variable there.

use crate::encoding::Encoding;
use crate::place::{Holder, Outline, Place};

/// A variable may use another one, which uses a third. Longer chains are not followed.
const DEPTH_MAX: usize = 4;

/// Linux starts no program with a longer variable or argument, so no more of a text is read.
const TEXT_BYTES_MAX: usize = 128 << 10;

/// What an argument after `sh -c` is.
pub const SCRIPT: Holder<'static> = Holder::File { path: "script.sh", key: "" };

/// One `$(NAME)`.
pub struct Use<'a> {
    pub name: &'a str,
    pub place: Place,
    /// It stands in the text itself, and not in a variable that the text uses.
    pub is_direct: bool,
}

/// What the container's variables have.
pub struct Variables<'a, 'f> {
    /// Returns the text of a variable that uses others.
    pub text_of: &'f dyn Fn(&str) -> Option<&'a str>,
    /// Returns the encoding that the reference of a variable names.
    pub encoding_of: &'f dyn Fn(&str) -> Option<Encoding>,
}

#[derive(Default)]
struct Expanded<'a> {
    outline: Outline,
    /// Each has its depth.
    names: Vec<(&'a str, usize)>,
    bytes: usize,
}

pub fn uses<'a>(text: &'a str, holder: Holder<'_>, variables: &Variables<'a, '_>) -> Vec<Use<'a>> {
    let mut expanded = Expanded::default();
    expanded.add(text, 0, variables);

    let places = expanded.outline.places(holder);
    expanded
        .names
        .into_iter()
        .zip(places)
        .map(|((name, depth), place)| Use { name, place, is_direct: depth == 0 })
        .collect()
}

impl<'a> Expanded<'a> {
    fn add(&mut self, text: &'a str, depth: usize, variables: &Variables<'a, '_>) {
        self.bytes += text.len();

        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            self.outline.push_text(before);

            let inside = after.strip_prefix('(').and_then(|inside| inside.split_at_checked(inside.find([')', '$'])?));
            let Some((name, end)) = inside.and_then(|(name, end)| Some((name, end.strip_prefix(')')?))) else {
                // `$$` stands for `$`.
                self.outline.push_text("$");
                rest = after.strip_prefix('$').unwrap_or(after);
                continue;
            };

            rest = end;
            match (variables.text_of)(name).filter(|_| depth < DEPTH_MAX && self.bytes < TEXT_BYTES_MAX) {
                Some(inner) => self.add(inner, depth + 1, variables),
                None => {
                    self.outline.push_reference((variables.encoding_of)(name));
                    self.names.push((name, depth));
                }
            }
        }

        self.outline.push_text(rest);
    }
}

/// Whether the word with this index of a container's `command` and `args` follows `sh -c`.
pub fn is_script(words: &[&str], index: usize) -> bool {
    let is_shell = |word: &&str| matches!(word.rsplit('/').next(), Some("sh" | "ash" | "bash" | "dash"));
    let is_flag = |word: &&str| word.starts_with('-') && word.ends_with('c');

    words[..index].last().is_some_and(is_flag) && words[..index].iter().any(is_shell)
}

/// For a variable whose value would change a text. `what` names its `$(NAME)` there.
pub fn remedy(what: &str) -> String {
    format!(
        "In place of {what}, write \"$NAME\" for a shell, ${{vault:PATH#KEY}} in a variable, or a variable whose \
         reference has encode=url or json. If the application reads the bytes as they are, add encode=none to the reference"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_urls(text: &str) -> Vec<(&str, bool, bool)> {
        let text_of = |name: &str| match name {
            "AUTH" => Some("u:$(C)"),
            "LOOP" => Some("$(LOOP)"),
            _ => None,
        };
        let found = uses(text, Holder::Variable, &Variables { text_of: &text_of, encoding_of: &|_| None });

        found.iter().map(|one| (one.name, one.place.is_in_url(), one.is_direct)).collect()
    }

    #[test]
    fn escaped_name_has_no_place() {
        assert_eq!(in_urls("$$(A) $ $(B)://u:$(C)@h $(D"), [("B", false, true), ("C", true, true)]);
    }

    #[test]
    fn chain_of_variables_is_followed() {
        assert_eq!(in_urls("a://$(AUTH)@h $(LOOP)"), [("C", true, false), ("LOOP", false, false)]);
    }
}
