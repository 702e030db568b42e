//! What `lint` reports, as text and as JSON. `message/` has the words.

use std::collections::{BTreeSet, HashSet};

use serde::Serialize;
use util::print::printable;

use crate::message::{Message, Severity};
use crate::object::{Object, ObjectName, shortened};
use crate::yaml::Node;

/// Of each severity. More are only counted, so that a small input with aliases cannot fill the memory.
pub(crate) const LISTED_MAX: usize = 10_000;

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Location {
    /// An object of the cluster has an empty one, and the line 0.
    file: String,
    file_line: usize,
    /// The file of the chart from which Helm has rendered the object.
    template: Option<String>,
    /// A chart's values have no object.
    pub(crate) object: Option<ObjectName>,
    /// A key of a Secret or ConfigMap, or the path of a field.
    key: String,
    #[serde(rename = "line")]
    line_in_value: usize,
}

#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Finding {
    pub(crate) severity: Severity,
    pub(crate) code: &'static str,
    #[serde(flatten)]
    pub(crate) location: Location,
    message: String,
    remedy: String,
}

#[derive(Default, Serialize)]
pub(crate) struct Findings {
    pub(crate) objects: usize,
    pub(crate) errors: usize,
    pub(crate) unchecked: usize,
    /// Those of `unchecked` that have a reference.
    #[serde(skip)]
    pub(crate) unchecked_references: usize,
    pub(crate) advice: usize,
    pub(crate) notes: usize,
    #[serde(rename = "findings")]
    pub(crate) list: Vec<Finding>,
    #[serde(skip)]
    listed: HashSet<Finding>,
}

impl Location {
    pub(crate) fn new(object: &Object<'_>, value: &Node, key: &str, line_in_value: usize) -> Self {
        let name = &object.document.input.name;
        let file =
            Self::in_file(name, if name.is_empty() { 0 } else { object.document.input.line_in(value, line_in_value) });

        Self {
            template: object.template().map(shortened),
            object: Some(object.full_name()),
            ..file.with_key(key, line_in_value)
        }
    }

    pub(crate) fn in_file(file: &str, file_line: usize) -> Self {
        Self { file: file.to_owned(), file_line, template: None, object: None, key: String::new(), line_in_value: 1 }
    }

    pub(crate) fn in_cluster(object: ObjectName, key: &str) -> Self {
        Self { object: Some(object), ..Self::in_file("", 0).with_key(key, 1) }
    }

    pub(crate) fn with_key(self, key: &str, line_in_value: usize) -> Self {
        Self { key: shortened(key), line_in_value, ..self }
    }
}

impl std::fmt::Display for Location {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if !self.file.is_empty() {
            write!(f, "{}:{}", self.file, self.file_line)?;
        }
        if let Some(template) = &self.template {
            write!(f, " ({template})")?;
        }

        let separator = if self.file.is_empty() { "" } else { ": " };
        match &self.object {
            Some(object) => write!(f, "{separator}{object}, {}", self.key)?,
            None if self.key.is_empty() => {}
            None => write!(f, "{separator}{}", self.key)?,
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
        self.push(Finding { severity, code, location, message: cause, remedy });
    }

    fn push(&mut self, finding: Finding) {
        if self.listed.contains(&finding) {
            return;
        }

        self.unchecked_references += usize::from(finding.severity == Severity::UncheckedReference);
        let count = self.count_of(finding.severity);
        *count += 1;
        if *count <= LISTED_MAX {
            self.listed.insert(finding.clone());
            self.list.push(finding);
        }
    }

    fn count_of(&mut self, severity: Severity) -> &mut usize {
        match severity {
            Severity::Error => &mut self.errors,
            Severity::Unchecked | Severity::UncheckedReference => &mut self.unchecked,
            Severity::Advice => &mut self.advice,
            Severity::Note => &mut self.notes,
        }
    }

    /// Gives each listed finding its new severity, or drops it. Those past the limit still count as they were.
    pub(crate) fn revise(&mut self, severity_of: impl Fn(&Finding) -> Option<Severity>) {
        let mut earlier = std::mem::take(self);
        let list = earlier.take_list();

        for finding in list {
            if let Some(severity) = severity_of(&finding) {
                self.push(Finding { severity, ..finding });
            }
        }
        self.append(earlier);
    }

    pub(crate) fn append(&mut self, mut other: Self) {
        other.take_list().into_iter().for_each(|finding| self.push(finding));

        self.objects += other.objects;
        self.errors += other.errors;
        self.unchecked += other.unchecked;
        self.unchecked_references += other.unchecked_references;
        self.advice += other.advice;
        self.notes += other.notes;
    }

    /// Afterwards, only the findings that were not listed count.
    fn take_list(&mut self) -> Vec<Finding> {
        let list = std::mem::take(&mut self.list);
        self.listed.clear();

        for finding in &list {
            self.unchecked_references -= usize::from(finding.severity == Severity::UncheckedReference);
            *self.count_of(finding.severity) -= 1;
        }
        list
    }

    /// Returns the object and the message of each finding with this severity.
    pub(crate) fn causes(&self, severity: Severity) -> BTreeSet<(ObjectName, String)> {
        let found = self.list.iter().filter(|finding| finding.severity == severity);

        found.filter_map(|finding| Some((finding.location.object.clone()?, finding.message.clone()))).collect()
    }

    pub(crate) fn text(&self) -> String {
        let mut sorted = Vec::from_iter(&self.list);
        sorted.sort_by_key(|finding| finding.severity);

        let mut text = String::new();
        for Finding { severity, code, location, message, remedy } in sorted {
            let word = severity.word();
            for line in [format!("{word}[{code}]: {message}"), format!("  --> {location}"), format!("  help: {remedy}")]
            {
                text += &printable(&line);
                text.push('\n');
            }
        }

        let omitted = self.errors + self.unchecked + self.advice + self.notes - self.list.len();
        if omitted > 0 {
            text += &format!("{omitted} more are not listed.\n");
        }

        text += &format!("Objects: {}. Errors: {}. Advice: {}.", self.objects, self.errors, self.advice);
        for (name, count) in [("Unchecked", self.unchecked), ("Notes", self.notes)] {
            if count > 0 {
                text += &format!(" {name}: {count}.");
            }
        }
        text + "\n"
    }
}
