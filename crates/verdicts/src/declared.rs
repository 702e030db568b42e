//! Finds the references in a pod's spec: those that the init container reads, and those that stay text.

use references::Source;
use references::line::{self, Line, TargetParser};
use references::text::{self, Piece};
use references::variable::is_reference;

use crate::object::{ContainerSpec, PodObject};
use crate::verdict::{Advice, State, Verdict};

pub(crate) fn resolved(pod: &PodObject, init: &ContainerSpec) -> Vec<Line> {
    // The policy passes the annotation on with a fieldRef.
    let files = init.variable("SECRET_FILES").map(|own| if own.is_empty() { pod.option("secret-files") } else { own });
    let variables = lines(init.variable("SECRET_ENV").unwrap_or_default(), line::variable);
    variables.chain(lines(files.unwrap_or_default(), line::file)).collect()
}

fn lines(text: &str, target: TargetParser) -> impl Iterator<Item = Line> {
    text.lines().filter_map(move |line| Line::parse(line, target, &|name| Some(name.to_owned())).ok()?)
}

pub(crate) fn unresolved(pod: &PodObject) -> Vec<Verdict> {
    let is_injected = pod.our_init_container().is_some();
    let verdict = match (is_injected, pod.has_label()) {
        (true, _) => {
            Verdict::new(State::Unresolved, "a variable or an argument has the reference as text", Advice::Lint)
        }
        (false, true) => Verdict::new(State::Unresolved, "the pod has no init container", Advice::CheckInjection),
        (false, false) => Verdict::new(State::Unresolved, "the pod has no label", Advice::AddLabel),
    };
    let mut sources = as_text(pod);
    if !is_injected {
        sources.extend(lines(pod.option("secret-files"), line::file).map(|line| line.source));
    }
    let mut verdicts: Vec<Verdict> = sources.iter().map(|source| verdict.clone().about(source)).collect();
    let names_others = ["resolve", "secret-env"].iter().any(|name| !pod.option(name).trim().is_empty());
    if !is_injected && (names_others || pod.has_label() && verdicts.is_empty()) {
        verdicts.push(verdict);
    }
    verdicts
}

fn as_text(pod: &PodObject) -> Vec<Source> {
    if pod.option("unresolved-references") == "ignore" || pod.option("literal-env") == "true" {
        return Vec::new();
    }
    let mut texts = Vec::new();
    for container in pod.containers() {
        let is_escaped = |name: &str| {
            pod.option("escaped").lines().any(|line| line.split_once('/') == Some((&container.name, name)))
        };
        let variables = container.env.iter().filter(|one| is_reference(&one.value) && !is_escaped(&one.name));
        texts.extend(variables.map(|variable| &variable.value));
        texts.extend(container.words().filter(|word| pod.has_label() && is_reference(word)));
    }
    let source = |piece| match piece {
        Piece::Reference { words, .. } => text::well_formed(&words).map(|reference| reference.source),
        Piece::Text(_) | Piece::Invalid { .. } => None,
    };
    texts.into_iter().flat_map(|text| text::scan(text)).filter_map(source).collect()
}
