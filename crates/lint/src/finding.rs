//! What `lint` reports, as text and as JSON. `message.rs` has the words.

use std::collections::HashSet;

use serde::Serialize;

use crate::message::{Message, Severity};
use crate::object::{Object, ObjectName, shortened};
use crate::yaml::Node;

/// Of each severity. More are only counted, so that a small input with aliases cannot fill the memory.
pub(crate) const LISTED_MAX: usize = 10_000;

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Location {
    file: String,
    file_line: usize,
    /// The file of the chart from which Helm has rendered the object.
    template: Option<String>,
    /// A chart's values have no object.
    object: Option<ObjectName>,
    /// A key of a Secret or ConfigMap, or the path of a field.
    key: String,
    #[serde(rename = "line")]
    line_in_value: usize,
}

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Finding {
    severity: Severity,
    code: &'static str,
    #[serde(flatten)]
    location: Location,
    message: String,
    remedy: String,
}

#[derive(Default, Serialize)]
pub(crate) struct Findings {
    pub(crate) objects: usize,
    pub(crate) errors: usize,
    pub(crate) advice: usize,
    pub(crate) notes: usize,
    #[serde(rename = "findings")]
    pub(crate) list: Vec<Finding>,
    #[serde(skip)]
    listed: HashSet<Finding>,
}

impl Location {
    pub(crate) fn new(object: &Object<'_>, value: &Node, key: &str, line_in_value: usize) -> Self {
        let file = Self::in_file(&object.input.name, object.input.line_in(value, line_in_value));
        Self {
            template: object.template().map(shortened),
            object: Some(object.full_name()),
            ..file.with_key(key, line_in_value)
        }
    }

    pub(crate) fn in_file(file: &str, file_line: usize) -> Self {
        Self { file: file.to_owned(), file_line, template: None, object: None, key: String::new(), line_in_value: 1 }
    }

    pub(crate) fn with_key(self, key: &str, line_in_value: usize) -> Self {
        Self { key: shortened(key), line_in_value, ..self }
    }
}

impl std::fmt::Display for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.file, self.file_line)?;
        if let Some(template) = &self.template {
            write!(f, " ({template})")?;
        }

        match &self.object {
            Some(object) => write!(f, ": {object}, {}", self.key)?,
            None if self.key.is_empty() => {}
            None => write!(f, ": {}", self.key)?,
        }

        if self.line_in_value > 1 {
            write!(f, ", line {} of the value", self.line_in_value)?;
        }

        Ok(())
    }
}

impl Findings {
    /// Several containers may give the same finding. It is listed once.
    pub(crate) fn add(&mut self, location: Location, message: Message) {
        let Message { severity, code, cause, remedy } = message;
        let finding = Finding { severity, code, location, message: cause, remedy };
        if self.listed.contains(&finding) {
            return;
        }

        let count = match severity {
            Severity::Error => &mut self.errors,
            Severity::Advice => &mut self.advice,
            Severity::Note => &mut self.notes,
        };
        *count += 1;
        if *count <= LISTED_MAX {
            self.listed.insert(finding.clone());
            self.list.push(finding);
        }
    }

    /// The errors that can hide a reference from the list. A post-renderer with `--fix` may still add labels and
    /// annotations, and the list already has those references.
    pub(crate) fn into_errors(self) -> impl Iterator<Item = (ObjectName, String)> {
        let hides_nothing = |code| matches!(code, "no-label" | "not-named" | "env-from" | "unread-object");
        let errors =
            self.list.into_iter().filter(move |one| one.severity == Severity::Error && !hides_nothing(one.code));
        errors.filter_map(|finding| Some((finding.location.object?, finding.message)))
    }

    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        for (severity, word) in [(Severity::Note, "note"), (Severity::Advice, "advice"), (Severity::Error, "error")] {
            for Finding { code, location, message, remedy, .. } in
                self.list.iter().filter(|one| one.severity == severity)
            {
                for line in
                    [format!("{word}[{code}]: {message}"), format!("  --> {location}"), format!("  help: {remedy}")]
                {
                    text += &printable(&line);
                    text.push('\n');
                }
            }
        }
        let omitted = self.errors + self.advice + self.notes - self.list.len();
        if omitted > 0 {
            text += &format!("{omitted} more are not listed.\n");
        }

        text += &format!("Objects: {}. Errors: {}. Advice: {}.", self.objects, self.errors, self.advice);
        if self.notes > 0 {
            text += &format!(" Notes: {}.", self.notes);
        }
        text + "\n"
    }
}

/// A name must not forge a line, or control the terminal. YAML also breaks a line at the two separators.
pub fn printable(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}'), " ")
}
