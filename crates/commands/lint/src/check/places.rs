//! Asks the init container's own code how it will write each value into its text.

use std::collections::{HashMap, HashSet};

use references::encoding::Encoding;
use references::expansion;
use references::place::{Holder, Outline, Place};
use references::text::{self, Piece, Position};

use super::encodings::Encodings;
use crate::finding::{Findings, Location};
use crate::message::{self, Message};
use crate::object::Object;
use crate::search::{Found, Reference};
use crate::yaml::Node;

/// A new value for a key of a Secret or ConfigMap.
pub(crate) struct DataEdit<'a> {
    pub(crate) object: &'a Object<'a>,
    pub(crate) field: &'static str,
    pub(crate) key: String,
    /// As the field has it.
    pub(crate) value: zeroize::Zeroizing<String>,
}

/// The encodings that the references in Secrets and ConfigMaps lack.
#[derive(Default)]
pub(super) struct MissingEncodings {
    /// Each value, with the path at which a pod reads it. A variable has no path.
    checked: HashSet<(*const Node, Option<String>)>,
    /// For each value, what each of its references needs. A reference needs nothing if its readers do not agree.
    by_value: HashMap<*const Node, Vec<Option<Encoding>>>,
}

impl MissingEncodings {
    /// Many pods may read one value.
    pub(super) fn is_new(&mut self, value: &Node, path: Option<&str>) -> bool {
        self.checked.insert((value, path.map(str::to_owned)))
    }

    pub(super) fn add(&mut self, value: &Node, encodings: Vec<Option<Encoding>>) {
        let agreed = self.by_value.entry(value).or_insert_with(|| encodings.clone());

        for (agreed, own) in agreed.iter_mut().zip(encodings) {
            *agreed = agreed.filter(|agreed| Some(*agreed) == own);
        }
    }

    /// Returns the text with its encodings, if it lacks any.
    pub(super) fn completed(&self, value: &Node, text: &str, found: &Found) -> Option<String> {
        let encodings = self.by_value.get(&std::ptr::from_ref(value))?;

        let mut completed = String::new();
        let mut copied = 0;
        for (reference, encoding) in found.references.iter().zip(encodings) {
            if let (Some(end), Some(encoding)) = (reference.end, encoding) {
                completed.extend([&text[copied..end], " encode=", encoding.name()]);
                copied = end;
            }
        }

        (copied > 0).then(|| completed + &text[copied..])
    }
}

/// Advises on each place that may refuse a value. Returns the encoding that `--fix` can add to each reference.
pub(super) fn check(
    text: &str,
    found: &Found,
    holder: Holder<'_>,
    location: impl Fn(usize) -> Location,
    named: &mut Encodings,
    findings: &mut Findings,
) -> Vec<Option<Encoding>> {
    let is_unescaped = |reference: &&Reference| reference.encoding == Some(Encoding::None);
    if found.references.iter().any(|reference| is_unescaped(&reference)) {
        let without_none = places(text, found, holder, |encoding| encoding != Encoding::None);

        for (reference, place) in found.references.iter().zip(without_none).filter(|(one, _)| is_unescaped(one)) {
            named.add_unescaped(reference, &place, location(reference.line));
        }
    }

    let is_file = matches!(holder, Holder::File { .. });
    let is_for_grafana = is_file && is_grafana_provisioning(text);
    let mut encodings = Vec::new();

    for (reference, place) in found.references.iter().zip(places(text, found, holder, |_| true)) {
        let words = reference.without_encoding();
        let may_have_dollar = !matches!(reference.encoding, Some(Encoding::Url | Encoding::Base64 | Encoding::None));

        if is_for_grafana && may_have_dollar && !place.encodes_dollar() {
            findings.add(location(reference.line), message::read_by_grafana(&words));
        } else if let Some(risk) = place.risk() {
            let remedy = place.remedy(&risk, &words);
            findings.add(location(reference.line), message::no_encoding(reference.encoding.is_some(), &risk, &remedy));
        } else if let Some(refusal) = place.rare_refusal() {
            findings.add(location(reference.line), message::rare_value(&refusal, &place.remedy(&refusal, &words)));
        }

        let fits = |encoding: &Encoding| encoding.missing_quotes(reference.position, reference.quotes).is_ok();
        encodings.push(place.told_encoding().filter(|encoding| is_file && fits(encoding)));
    }

    encodings
}

/// Grafana expands `$NAME` in each value of these files, after it has parsed their YAML.
fn is_grafana_provisioning(text: &str) -> bool {
    let has_line = |starts: &[&str]| text.lines().any(|line| starts.iter().any(|start| line.starts_with(start)));

    has_line(&["datasources:", "contactPoints:", "notifiers:"]) && has_line(&["apiVersion: 1"])
        || text.contains("secureJsonData:")
}

/// The text has no invalid reference. `applies` says whether a named encoding counts.
fn places(text: &str, found: &Found, holder: Holder<'_>, applies: impl Fn(Encoding) -> bool) -> Vec<Place> {
    let mut references = found.references.iter();
    let mut outline = Outline::default();

    for piece in text::scan(text) {
        if let Piece::Text(text) = piece {
            outline.push_text(text);
        } else if let Some(reference) = references.next() {
            let quotes = if matches!(holder, Holder::File { .. }) { missing_quotes(reference) } else { "" };

            outline.push_text(quotes);
            outline.push_reference(reference.encoding.filter(|encoding| applies(*encoding)));
            outline.push_text(&quotes.chars().rev().collect::<String>());
        }
    }

    outline.places(holder)
}

fn missing_quotes(reference: &Reference) -> &'static str {
    let missing = reference.encoding.map(|encoding| encoding.missing_quotes(reference.position, reference.quotes));

    missing.and_then(Result::ok).unwrap_or_default()
}

/// A variable with a secret that `$(NAME)` may not deliver as it is.
pub(super) struct Expandable {
    /// Those of the reference, without an encoding.
    words: String,
    has_encoding: bool,
    /// The variable has no other text.
    is_only_secret: bool,
    pub(super) may_be_unset: bool,
}

impl Expandable {
    pub(super) fn of(found: &Found) -> Option<Self> {
        let reference = found.references.iter().find(|one| one.encoding.is_none() || one.may_be_unset())?;

        Some(Self {
            words: reference.without_encoding(),
            has_encoding: reference.encoding.is_some(),
            is_only_secret: reference.position == Position::WholeValue,
            may_be_unset: reference.may_be_unset(),
        })
    }

    fn finding(&self, name: &str, place: &Place) -> Option<Message> {
        let what = format!("$({name})");
        if self.may_be_unset {
            return Some(message::unusable_variable(&expansion::optional_refusal(&what)));
        }

        let may_change = if self.is_only_secret { !place.keeps_all() } else { place.is_in_url() };
        let is_certain = place.is_url_credential();
        (may_change && !self.has_encoding)
            .then(|| message::raw_expansion(is_certain, &expansion::remedy(&what, &self.words)))
    }
}

/// Reports each `$(NAME)` that puts a secret where it needs escapes. `secret_of` takes the name of a variable.
pub(super) fn check_expansions<'s>(
    container: &Node,
    secret_of: impl Fn(&str) -> Option<&'s Expandable>,
    location: impl Fn(&Node) -> Location,
    findings: &mut Findings,
) {
    let env = container.items_at(&["env"]);
    let texts: HashMap<&str, &str> =
        env.iter().filter_map(|one| one.text_at(&["name"]).zip(one.text_at(&["value"]))).collect();
    let text_of = |name: &str| texts.get(name).copied().filter(|_| secret_of(name).is_none());
    let variables = expansion::Variables { text_of: &text_of, encoding_of: &|_| None };

    let arguments = Vec::from_iter(["command", "args"].into_iter().flat_map(|field| container.items_at(&[field])));
    let scripts = expansion::scripts(&Vec::from_iter(arguments.iter().map(|word| word.text().unwrap_or_default())));
    let values = env.iter().filter_map(|variable| Some((None, variable.at(&["value"])?)));

    for (index, node) in values.chain(arguments.iter().enumerate().map(|(index, node)| (Some(index), *node))) {
        let Some(text) = node.text().filter(|text| text.contains("$(")) else { continue };
        let is_script = index.is_some_and(|index| scripts.contains(&index));

        for one in expansion::uses(text, if is_script { expansion::SCRIPT } else { Holder::Variable }, &variables) {
            if let Some(message) = secret_of(one.name).and_then(|secret| secret.finding(one.name, &one.place)) {
                findings.add(location(node), message);
            }
        }
    }
}
