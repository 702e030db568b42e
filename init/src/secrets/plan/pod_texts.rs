//! The variables and arguments that have more than a reference. The policy passes them on as POD_TEXT_0, POD_TEXT_1, ...
//!
//! ```text
//! CONTAINER variable NAME      or: CONTAINER argument INDEX, which counts the words of `command` and `args`
//! TEXT                         as the kubelet gets it, with `$(NAME)` in place of each reference
//! ```
//!
//! `CONTAINER words` comes before the arguments of a container. It has a line for each word, with `_` for a long one.

use std::collections::{BTreeMap, BTreeSet};

use references::description::Description;
use references::encoding::Encoding;
use references::env_file::variable_key;
use references::expansion;
use references::line::{Options, Target};
use references::place::{Holder, Place};
use references::text::{self, Unresolved};
use references::variable::is_plain_sentence;

use super::snapshot::Destination;
use super::{OPT_OUT, Plan, enclosing_variable, objects};
use crate::exit::{Cause, ExitError};
use crate::variables::{Get, invalid};

/// It has no `Debug`, because a text may have passwords in it.
pub(super) struct PodText {
    container: String,
    /// `None` for an argument.
    variable: Option<String>,
    is_script: bool,
    content: String,
}

/// By the container, and the name in its file of variables.
type ByVariable<T> = BTreeMap<(String, String), T>;

#[derive(Default)]
pub(crate) struct VariablePlaces {
    /// The policy has made a variable for each reference inside a text.
    of_parts: ByVariable<Place>,
    /// The user's own `$(NAME)` puts the variable into these texts, without any escape.
    uses: ByVariable<Vec<Use>>,
}

struct Use {
    place: Place,
    /// Otherwise the value also has the user's own text, which may be meant for this place.
    is_only_secret: bool,
    description: String,
}

/// A variable with a value from Vault.
struct Secret {
    /// Its name in the file of variables.
    key: String,
    encoding: Option<Encoding>,
    is_only_secret: bool,
    may_be_unset: bool,
}

pub(super) fn read(get: Get<'_>) -> Result<Vec<PodText>, ExitError> {
    let mut texts = Vec::new();
    let mut scripts = BTreeSet::new();

    for value in (0..).map_while(|index| get(&format!("POD_TEXT_{index}"))) {
        let (header, content) = value.split_once('\n').unwrap_or((&value, ""));
        let (container, variable, is_script) = match Vec::from_iter(header.splitn(3, ' '))[..] {
            [container, "variable", name] => (container, Some(name.to_owned()), false),
            [container, "argument", index] => {
                (container, None, index.parse().is_ok_and(|index| scripts.contains(&index)))
            }
            [_, "words"] => {
                scripts = expansion::scripts(&Vec::from_iter(content.split('\n')));
                continue;
            }
            _ => {
                return Err(invalid(
                    "Invalid POD_TEXT. Check that this image has the version of the admission policy.",
                ));
            }
        };

        texts.push(PodText { container: container.to_owned(), variable, is_script, content: content.to_owned() });
    }

    Ok(texts)
}

/// Fails if a reference would reach a container as text.
pub(super) fn check(texts: &[PodText]) -> Result<(), ExitError> {
    for pod_text in texts.iter().filter(|text| !is_plain_sentence(&text.content)) {
        let Some((_, form)) = text::first_unresolved(&pod_text.content) else { continue };

        let remedy = match form {
            _ if pod_text.is_script => {
                "Give a variable of the container the value vault:PATH#KEY, and write \"$NAME\" in the script."
            }
            _ if pod_text.variable.is_none() => {
                "Give a variable of the container the value vault:PATH#KEY, and write $(NAME) in the argument."
            }
            Unresolved::WithoutKey => "It has no key. Write ${vault:PATH#KEY}.",
            Unresolved::WithoutBraces => {
                "Inside a text, write it as ${vault:PATH#KEY}, without a space after the brace."
            }
            Unresolved::WholeValue(..) | Unresolved::InText => {
                "It is URL-encoded. Define the variable with a line of the annotation pod.boostport.com/vault-secret-env, \
                 and write ${vault:PATH#KEY encode=url} there."
            }
        };
        let what =
            format!("The pod reads a vault: reference as text, from {}. {remedy} {OPT_OUT}", pod_text.describe());
        return Err(ExitError::new(Cause::Reference, what));
    }

    Ok(())
}

impl PodText {
    fn describe(&self) -> String {
        match &self.variable {
            Some(name) => format!("the variable {}/{name}", self.container),
            None => format!("an argument of the container {}", self.container),
        }
    }
}

impl VariablePlaces {
    pub(super) fn find(plan: &Plan, texts: &[PodText], get: Get<'_>) -> Result<Self, ExitError> {
        let mut places = Self::default();
        if texts.is_empty() {
            return Ok(places);
        }
        let variables = variables(plan, &objects::description(get)?);

        let contents: ByVariable<&str> = texts
            .iter()
            .filter_map(|text| Some(((text.container.clone(), text.variable.clone()?), text.content.as_str())))
            .collect();

        for text in texts {
            let named = |name: &str| (text.container.clone(), name.to_owned());
            let of_container = expansion::Variables {
                text_of: &|name| contents.get(&named(name)).copied().filter(|_| text.variable.as_deref() != Some(name)),
                encoding_of: &|name| variables.get(&named(name))?.encoding,
            };
            let holder = if text.is_script { expansion::SCRIPT } else { Holder::Variable };

            for expansion::Use { name, place, is_direct } in expansion::uses(&text.content, holder, &of_container) {
                let Some(Secret { key, is_only_secret, may_be_unset, .. }) = variables.get(&named(name)) else {
                    continue;
                };

                let is_part = name.starts_with(enclosing_variable::PREFIX);
                if is_direct && is_part {
                    places.of_parts.insert(named(key), place);
                } else if *may_be_unset && !is_part {
                    let why = expansion::optional_refusal(&format!("$({name})"));
                    return Err(ExitError::new(
                        Cause::Reference,
                        format!("Cannot use {name} in {}. {why}", text.describe()),
                    ));
                } else if !place.keeps_all() {
                    let what = if is_direct { format!("$({name})") } else { "$(...)".to_owned() };
                    let description = format!("{what} in {}", text.describe());
                    places.uses.entry(named(key)).or_default().push(Use {
                        place,
                        is_only_secret: *is_only_secret,
                        description,
                    });
                }
            }
        }

        Ok(places)
    }

    pub(crate) fn of_part(&self, target: &Target) -> Option<&Place> {
        let Target::Variable { container, name } = target else { return None };

        self.of_parts.get(&(container.clone(), name.clone()))
    }

    /// Returns the description of a text that this value would change.
    pub(crate) fn changed_text(&self, container: &str, key: &str, value: &[u8]) -> Option<&str> {
        let uses = self.uses.get(&(container.to_owned(), key.to_owned()))?;
        let is_kept =
            |one: &Use| if one.is_only_secret { one.place.keeps(value) } else { one.place.keeps_in_url(value) };

        uses.iter().find(|one| !is_kept(one)).map(|one| one.description.as_str())
    }
}

fn variables(plan: &Plan, description: &Description) -> ByVariable<Secret> {
    let mut found = BTreeMap::new();
    for entry in &plan.entries {
        if let Target::Variable { container, name } = &entry.target {
            let Options { encoding, is_optional, .. } = entry.options;
            let secret = Secret { key: name.clone(), encoding, is_only_secret: true, may_be_unset: is_optional };
            found.insert((container.clone(), name.clone()), secret);
        }
    }

    let mut names = BTreeMap::new();
    for container in &description.containers {
        for (index, variable) in container.variables.iter().enumerate() {
            names.insert((&container.name, variable_key(index)), &variable.name);
        }
    }

    for template in plan.variable_templates() {
        let Destination::Variable { container, key } = &template.destination else { continue };
        let (Some(name), Some(part)) = (names.get(&(container, key.clone())), template.parts().next()) else {
            continue;
        };

        let encoding = plan.entries[part].options.encoding;
        let secret =
            Secret { key: key.clone(), encoding, is_only_secret: template.is_one_reference(), may_be_unset: false };
        found.insert((container.clone(), (*name).clone()), secret);
    }

    found
}
