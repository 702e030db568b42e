//! The places of `$(NAME)` in a variable or an argument. The kubelet puts the value of that variable there.

use std::collections::BTreeSet;

use crate::encoding::Encoding;
use crate::env_file::UnusableVariable;
use crate::place::{Holder, Outline, Place};

/// A variable may use another one, which uses a third. Longer chains are not followed.
const DEPTH_MAX: usize = 4;

/// Linux starts no program with a longer variable or argument, so no more of a text is read.
const TEXT_BYTES_MAX: usize = 128 << 10;

const SHELLS: [&str; 6] = ["sh", "ash", "bash", "dash", "ksh", "zsh"];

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

fn program(word: &str) -> &str {
    word.rsplit('/').next().unwrap_or_default()
}

/// Returns the index of each word of a container's `command` and `args` that a shell runs as its script.
pub fn scripts(words: &[&str]) -> BTreeSet<usize> {
    let mut found = BTreeSet::new();
    let mut rest = words.iter().copied().enumerate().peekable();

    while rest.any(|(_, word)| SHELLS.contains(&program(word))) {
        let mut has_script = false;
        while let Some((_, option)) = rest.next_if(|(_, word)| word.starts_with(['-', '+'])) {
            let arguments = match option {
                "-" | "--" => break,
                "--rcfile" | "--init-file" => 1,
                _ if option.starts_with("--") => 0,
                _ => {
                    has_script |= option.contains('c');
                    option.matches(['o', 'O']).count()
                }
            };
            rest.by_ref().take(arguments).for_each(drop);
        }

        found.extend(rest.peek().filter(|_| has_script).map(|(index, _)| *index));
    }

    // These take their options after the user's name too, and pass the word after `-c` to a shell.
    let after_su = words.iter().enumerate().skip_while(|(_, word)| !["su", "runuser"].contains(&program(word)));
    // `runuser -u` starts no shell.
    let mut options = after_su
        .take_while(|(_, word)| **word != "-u" && !word.starts_with("--user"))
        .filter(|(_, word)| word.starts_with('-') && (word.ends_with('c') || **word == "--command"));
    found.extend(options.next().map(|(index, _)| index + 1));

    found
}

/// For a variable whose value would change a text. `what` names its `$(NAME)` there, and `reference` is its `PATH#KEY`.
pub fn remedy(what: &str, reference: &str) -> String {
    format!(
        "In place of {what}, write \"$NAME\" for a shell, or ${{vault:{reference}}} in a variable. For a URL in an \
         argument, use a further variable with vault:{reference} encode=url. If the application reads the bytes as they \
         are, add encode=none to the reference"
    )
}

/// `what` is the `$(NAME)` of an optional variable.
pub fn optional_refusal(what: &str) -> UnusableVariable {
    let remedy = "Write \"$NAME\" for a shell, or give the variable the value ${vault:PATH#KEY optional}, which is \
                  empty without the key";

    UnusableVariable {
        cause: format!("The variable is optional, and without it the kubelet would leave {what} as text"),
        remedy: remedy.to_owned(),
    }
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
    fn script_is_the_first_operand_after_c() {
        for (command, expected) in [
            ("sh -c S", &[2][..]),
            ("/bin/bash -ce S", &[2]),
            ("bash -cx -- S", &[3]),
            ("bash -c -e S", &[3]),
            ("tini -- bash --norc -euo pipefail -c S a", &[7]),
            ("bash -ceo pipefail S", &[3]),
            ("sh -c S _ -c a", &[2]),
            ("sh -c S _ zsh -lc S", &[2, 6]),
            ("su -s /bin/sh app -c S", &[5]),
            ("runuser app -c S", &[3]),
            ("runuser -u app -- server -c a", &[]),
            ("sh run.sh -c a", &[]),
            ("bash --rcfile -c a", &[]),
            ("nginx -c a", &[]),
        ] {
            assert_eq!(Vec::from_iter(scripts(&Vec::from_iter(command.split(' ')))), expected, "{command}");
        }
    }

    #[test]
    fn chain_of_variables_is_followed() {
        assert_eq!(in_urls("a://$(AUTH)@h $(LOOP)"), [("C", true, false), ("LOOP", false, false)]);
    }
}
