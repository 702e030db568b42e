//! Finds the references in a pod's spec: those that the init container reads, and those that stay text.

use references::line::{self, FILES_MAX, Line, REFERENCES_MAX, TargetParser};
use references::pod::{PodView, Value, has_entry};
use references::summary::Secret;
use references::text::{self, Piece};
use references::variable::is_reference;
use references::{STORE_VARIABLE, Source};

use crate::object::{ContainerSpec, PodObject};
use crate::pod::is_same;
use crate::verdict::{Advice, State, Verdict};

/// The references that the init container reads, as far as the spec shows them.
#[derive(Default)]
pub(crate) struct Declared {
    pub(crate) references: Vec<Line>,
    /// The spec does not show each reference in SECRET_ENV and SECRET_FILES as the init container gets it.
    pub(crate) has_hidden_references: bool,
    /// A list comes from an annotation, which a user may have edited since the container has read it.
    pub(crate) is_editable: bool,
    /// That annotation is empty now.
    pub(crate) has_empty_annotation: bool,
    /// A Secret or ConfigMap may have more references.
    resolves_objects: bool,
}

impl Declared {
    pub(crate) fn of<'a>(pod: &'a PodObject, view: &PodView<'a>, container: &'a ContainerSpec) -> Self {
        let ours = &pod.container_view(container);
        let mut declared =
            Self { resolves_objects: view.text_of(ours, "SECRET_RESOLVE") != Some(""), ..Self::default() };

        // Without it, a line with `~/` counts as hidden.
        let store = view.text_of(ours, STORE_VARIABLE);

        for (name, target) in [("SECRET_ENV", line::variable as TargetParser), ("SECRET_FILES", line::file)] {
            match view.text_of(ours, name) {
                Some(text) => declared.add(text, target, store),
                None => declared.has_hidden_references = true,
            }

            match ours.variable(name) {
                None => declared.has_hidden_references |= !container.env_from.is_empty(),
                Some(Value::Field(_)) => {
                    declared.is_editable = true;
                    declared.has_empty_annotation |= !view.text_of(ours, name).is_some_and(has_entry);
                }
                Some(_) => {}
            }
        }

        if declared.references.iter().any(has_expansion) {
            declared.references.retain(|line| !has_expansion(line));
            declared.has_hidden_references = true;
        }

        declared
    }

    /// Whether only the pod's summary can name all its sources.
    pub(crate) fn is_incomplete(&self) -> bool {
        self.has_hidden_references || self.resolves_objects
    }

    /// Whether a new pod would start without this source. `secret` has the keys that its objects use.
    pub(crate) fn is_optional(&self, source: &Source, secret: Option<&Secret>) -> bool {
        let lines = self.references.iter().filter(|line| is_same(&line.source, source));
        let mut are_optional = Vec::from_iter(lines.map(|line| line.options.is_optional));
        if let Some(secret) = secret {
            are_optional.extend(secret.keys.first().map(|_| false));
            are_optional.extend(secret.optional_keys.first().map(|_| true));
        }

        !self.has_hidden_references && !are_optional.is_empty() && !are_optional.contains(&false)
    }

    /// Returns the sources of the references that the sidecar of a hand-written pod does not have.
    pub(crate) fn missing_in(&self, of_sidecar: &Self) -> Vec<Source> {
        if of_sidecar.has_hidden_references {
            return Vec::new();
        }

        self.references
            .iter()
            .filter(|line| !of_sidecar.references.contains(line))
            .map(|line| line.source.clone())
            .collect()
    }

    fn add(&mut self, text: &str, target: TargetParser, store: Option<&str>) {
        let get = |name: &str| if name == STORE_VARIABLE { store.map(str::to_owned) } else { Some(name.to_owned()) };

        for text in line::split(text) {
            // The init container refuses a longer list, and the time of a verdict grows with its square.
            if self.references.len() > FILES_MAX + 2 * REFERENCES_MAX {
                self.has_hidden_references = true;
                return;
            }

            match Line::parse(text, target, &get) {
                Ok(line) => self.references.extend(line),
                Err(_) => self.has_hidden_references = true,
            }
        }
    }
}

/// The kubelet replaces `$(NAME)` in the variables of a hand-written pod.
fn has_expansion(line: &Line) -> bool {
    let parts = [&line.source.path, &line.source.decoded_namespace(), line.key.as_deref().unwrap_or_default()];
    parts.iter().any(|part| part.contains("$("))
}

pub(crate) fn unresolved(pod: &PodObject, view: &PodView<'_>) -> Vec<Verdict> {
    let is_injected = view.our_init_container().is_some();
    let verdict = match (is_injected, pod.has_label()) {
        (true, _) => {
            Verdict::new(State::Unresolved, "a variable or an argument has the reference as text", Advice::Lint)
        }
        (false, true) => Verdict::new(State::Unresolved, "the pod has no init container", Advice::CheckInjection),
        (false, false) => Verdict::new(State::Unresolved, "the pod has no label", Advice::AddLabel),
    };

    let mut sources = as_text(pod, view);
    if !is_injected {
        let mut files = Declared::default();
        files.add(view.option("secret-files"), line::file, Some("~"));
        sources.extend(files.references.into_iter().map(|line| line.source));
    }

    let mut verdicts: Vec<Verdict> = sources.iter().map(|source| verdict.clone().about(source)).collect();
    let names_others = ["resolve", "secret-env"].iter().any(|name| !view.option(name).trim().is_empty());
    if !is_injected && (names_others || pod.has_label() && verdicts.is_empty()) {
        verdicts.push(verdict);
    }
    verdicts
}

fn as_text(pod: &PodObject, view: &PodView<'_>) -> Vec<Source> {
    let mut texts: Vec<&str> = view.unreplaced().iter().map(|variable| variable.value).collect();
    if pod.has_label() && !view.allows_references_as_text() {
        let words = pod.containers().flat_map(ContainerSpec::words);
        texts.extend(words.map(String::as_str).filter(|word| is_reference(word)));
    }

    let mut sources = Vec::new();
    for piece in texts.into_iter().flat_map(text::scan) {
        if let Piece::Reference { words, .. } = piece
            && let Some(reference) = text::well_formed(&words)
        {
            sources.push(reference.source);
        }
    }
    sources
}
