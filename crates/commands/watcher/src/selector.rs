//! Matches labels against a selector, as the API server does. Asking it would take a request for each pod.

use std::collections::BTreeMap;

/// Without a requirement, it selects all.
#[derive(Default)]
pub(super) struct Selector(Vec<(String, Requirement)>);

enum Requirement {
    Exists,
    Absent,
    In(Vec<String>),
    NotIn(Vec<String>),
    Above(i64),
    Below(i64),
}

impl Selector {
    /// Returns `None` if the text is invalid. The API server's check of it says why.
    pub(super) fn parse(text: &str) -> Option<Self> {
        if text.trim().is_empty() {
            return Some(Self::default());
        }

        let mut is_in_list = false;
        let terms = text.split(|character| {
            is_in_list = character == '(' || is_in_list && character != ')';
            character == ',' && !is_in_list
        });

        let mut requirements = Vec::new();
        for term in terms {
            let (key, requirement) = requirement(term.trim())?;
            requirements.push((word(key).filter(|key| !key.is_empty())?, requirement));
        }
        Some(Self(requirements))
    }

    pub(super) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.0.iter().all(|(key, requirement)| requirement.is_met_by(labels.get(key)))
    }
}

impl Requirement {
    fn is_met_by(&self, value: Option<&String>) -> bool {
        let number = value.and_then(|value| value.parse::<i64>().ok());

        match self {
            Self::Exists => value.is_some(),
            Self::Absent => value.is_none(),
            Self::In(values) => value.is_some_and(|value| values.contains(value)),
            Self::NotIn(values) => value.is_none_or(|value| !values.contains(value)),
            Self::Above(limit) => number.is_some_and(|number| number > *limit),
            Self::Below(limit) => number.is_some_and(|number| number < *limit),
        }
    }
}

/// Returns the key too.
fn requirement(term: &str) -> Option<(&str, Requirement)> {
    if let Some((head, list)) = term.split_once('(') {
        let values = list.strip_suffix(')')?.split(',').map(word).collect::<Option<_>>()?;

        return match head.trim_end().rsplit_once(char::is_whitespace)? {
            (key, "in") => Some((key, Requirement::In(values))),
            (key, "notin") => Some((key, Requirement::NotIn(values))),
            _ => None,
        };
    }

    if let Some((key, value)) = term.split_once("!=") {
        return Some((key, Requirement::NotIn(vec![word(value)?])));
    }
    if let Some((key, value)) = term.split_once("==").or_else(|| term.split_once('=')) {
        return Some((key, Requirement::In(vec![word(value)?])));
    }

    if let Some((key, number)) = term.split_once('>') {
        return Some((key, Requirement::Above(number.trim().parse().ok()?)));
    }
    if let Some((key, number)) = term.split_once('<') {
        return Some((key, Requirement::Below(number.trim().parse().ok()?)));
    }

    Some(term.strip_prefix('!').map_or((term, Requirement::Exists), |key| (key, Requirement::Absent)))
}

/// A key or a value, which may be empty.
fn word(text: &str) -> Option<String> {
    let text = text.trim();

    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte)).then(|| text.to_owned())
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
