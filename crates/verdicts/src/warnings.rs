//! Judges the warnings in the termination messages of our init containers.
//!
//! Pods run for months, so this reads each warning, even one that the init container now turns into a refusal.

use wire::warning::Warning;

use crate::object::{ContainerSpec, PodObject};
use crate::verdict::{Advice, State, Verdict};

/// Returns a verdict for each warning that means a wrong value or a leak.
pub(crate) fn of(pod: &PodObject, init: &ContainerSpec) -> Vec<Verdict> {
    let mut verdicts = Vec::new();

    for container in pod.our_other_inits(init).chain([init]) {
        let message = pod.container_view(container).termination_message;
        verdicts.extend(Warning::ALL.iter().filter_map(|warning| verdict(*warning, warning.place_in(message)?)));
    }

    verdicts
}

fn verdict(warning: Warning, place: &str) -> Option<Verdict> {
    let (detail, advice) = match warning {
        Warning::NoKey => (format!("the reference in {place} has no key"), Advice::CompleteReference),
        Warning::NoBraces => (format!("the reference in {place} has no braces"), Advice::CompleteReference),
        Warning::JoinedLines => (format!("the line for {place} seems to contain the next line"), Advice::SplitLines),
        Warning::NotEncoded => (format!("the value in {place} is not encoded"), Advice::Encode),
        Warning::KeptEscape => (format!("the value in {place} keeps its escapes"), Advice::DoubleQuotes),
        Warning::NullValue => (format!("the value of {place} was null"), Advice::WriteValue),
        Warning::KeyMismatch => {
            (format!("the key does not fit the certificate: the references to {place}"), Advice::OneRequest)
        }
        Warning::InArgoTemplate => (format!("a secret is in {place}, and so on the node's disk"), Advice::LiteralEnv),
        Warning::EditNotApplied => {
            (format!("the containers have restarted without an edit of {place}"), Advice::ResolveEdit)
        }
        // An expired certificate has its own alert.
        Warning::Ciphertext | Warning::PathConflict | Warning::NoTokenFile | Warning::CertificateExpired => {
            return None;
        }
    };

    Some(Verdict::new(State::Unresolved, detail, advice))
}
