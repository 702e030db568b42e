//! The section `bindings`, and the files that `bindings.path` names.
//!
//! These files are read strictly, unlike the configuration: a misread binding could give a secret to the wrong pod.

mod files;
mod limits;

use std::collections::HashMap;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

use domain::binding::{Binding, Bindings, MAX_BINDINGS, Pattern, RolePattern, Rules};

pub use self::files::BindingContents;
use crate::values::ttl::WrappingTtl;
use crate::yaml::section::{Context, Section};
use crate::yaml::text;
use crate::yaml::tree::{self, Budget, Node, Value, duplicates, line_of};

/// All files together. A replica must hold the old and the new bindings within the chart's 256 MiB.
const LIMIT: Budget = Budget { nodes: 500_000, bytes: 8 * 1024 * 1024 };

/// For errors, and for warnings. More do not help, and each costs time.
const MAX_PROBLEMS: usize = 20;

/// A message repeats keys and values, which can be as long as the file.
const MAX_MESSAGE_BYTES: usize = 1024;

const KEYS: [&str; 7] =
    ["name", "approles", "namespaces", "namespaceLabels", "serviceAccounts", "authenticated", "secretID"];

/// `bindings`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BindingFiles {
    /// A file, or a directory with `*.yaml` files.
    pub path: PathBuf,
    /// Whether a pod that no binding matches is refused.
    pub enforce: bool,
}

/// The bindings cannot be used. Names each error with its file and line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the bindings cannot be used: {}", .0.join("; "))]
pub struct BindingsError(pub Vec<String>);

pub(crate) fn read(root: &Section<'_>, cx: &mut Context<'_>) -> Option<BindingFiles> {
    let section = root.section("bindings", cx);
    let enforce = section.flag_or("enforce", true, cx);
    let Some(path) = section.text("path", cx) else {
        // An unset environment variable or a wrong indentation must not turn the bindings off.
        let written = [section.location("enforce"), root.location("bindings")];
        if let Some(location) = written.iter().find(|location| location.at.is_some()) {
            cx.problem(location, "needs bindings.path: without bindings, every pod may have every AppRole");
        }
        return None;
    };
    Some(BindingFiles { path: PathBuf::from(path.value), enforce })
}

impl BindingFiles {
    /// Reads and parses the files.
    pub fn load(&self) -> Result<Rules, BindingsError> {
        self.load_with_warnings(&WrappingTtl::default()).map(|(rules, _)| rules)
    }

    /// Like [`Self::load`], with a sentence for each binding that is valid but probably wrong.
    pub fn load_with_warnings(&self, wrapping_ttl: &WrappingTtl) -> Result<(Rules, Vec<String>), BindingsError> {
        self.parse(&self.read()?, wrapping_ttl)
    }

    /// Reads the files. This is cheap, unlike [`Self::parse`].
    pub fn read(&self) -> Result<BindingContents, BindingsError> {
        files::read(&self.path).map_err(|problem| BindingsError(vec![problem]))
    }

    /// The rules in `contents`, and their warnings.
    pub fn parse(
        &self,
        contents: &BindingContents,
        wrapping_ttl: &WrappingTtl,
    ) -> Result<(Rules, Vec<String>), BindingsError> {
        let mut reader = Reader { wrapping_ttl: wrapping_ttl.clone(), ..Reader::default() };
        for (name, content) in &contents.0 {
            if reader.problems.len() < MAX_PROBLEMS && reader.used.is_within(LIMIT) {
                reader.read(name, &text::decode(content));
            }
        }

        let Reader { bindings, mut problems, warnings, .. } = reader;
        if bindings.is_empty() && problems.is_empty() {
            problems.push(format!(
                "{}: no bindings. Add a *.yaml file with at least one, or a key to the ConfigMap that is mounted there: \
                 docs/bindings.md",
                self.path.display()
            ));
        }

        if bindings.len() > MAX_BINDINGS {
            problems.push(format!("more than {MAX_BINDINGS} bindings: use patterns"));
        }
        if !problems.is_empty() {
            return Err(BindingsError(problems));
        }

        let bindings = Bindings::new(bindings);
        Ok((if self.enforce { Rules::Enforced(bindings) } else { Rules::Tried(bindings) }, warnings))
    }
}

fn shortened(mut message: String) -> String {
    if message.len() > MAX_MESSAGE_BYTES {
        // The end says what is wrong.
        let kept = MAX_MESSAGE_BYTES / 2;
        let middle = message.floor_char_boundary(kept)..message.floor_char_boundary(message.len() - kept);
        message.replace_range(middle, "...");
    }

    message
}

/// Whether the pattern of a namespace may have this character.
fn is_of_a_label(c: char) -> bool {
    c.is_ascii_lowercase() || c.is_ascii_digit() || "-*".contains(c)
}

#[derive(Default)]
struct Reader {
    bindings: Vec<Binding>,
    /// The file that uses each name.
    names: HashMap<String, Arc<str>>,
    problems: Vec<String>,
    warnings: Vec<String>,
    wrapping_ttl: WrappingTtl,
    used: Budget,
}

/// One file, for messages.
struct File<'a> {
    name: Arc<str>,
    yaml: &'a str,
}

impl File<'_> {
    fn place(&self, node: &Node) -> String {
        let mut place = self.name.to_string();
        if let Some(line) = line_of(self.yaml, node.at) {
            let _ = write!(place, ":{line}");
        }
        place
    }
}

impl Reader {
    fn read(&mut self, name: &str, yaml: &str) {
        let file = File { name: name.into(), yaml };
        let (root, more) = match tree::parse(file.yaml, &mut self.used, LIMIT) {
            Ok(parsed) => parsed,
            Err(error) => {
                let (line, what) = text::pasted_artifact(file.yaml, error.line.unwrap_or(usize::MAX)).unzip();
                let line = line.or(error.line).map_or_default(|line| format!(":{line}"));
                self.problems.push(format!("{name}{line}: {}", what.unwrap_or(error.what)));
                return;
            }
        };

        if more {
            self.problems.push(format!("{name}: has more than one YAML document: put all bindings into one"));
        }

        let Value::Map(entries) = &root.value else {
            self.problems.push(format!("{name}: has no key \"bindings\" with a list (is it empty?)"));
            return;
        };
        for (index, (key, node)) in entries.iter().enumerate() {
            match &node.value {
                _ if key != "bindings" => self.problem(&file, node, "is an unknown key; the only one is bindings", key),
                _ if index > 0 => self.problem(&file, node, "is set twice", key),
                Value::List(items) => items.iter().for_each(|item| self.binding(&file, item)),
                _ => self.problem(&file, node, "must be a list of bindings", key),
            }
        }
    }

    fn problem(&mut self, file: &File<'_>, node: &Node, what: &str, key: &str) {
        // The parser finds a line by reading the file again.
        if self.problems.len() < MAX_PROBLEMS {
            self.problems.push(shortened(format!("{}: {key} {what}", file.place(node))));
        }
    }

    /// Reports the keys that are set twice. `prefix` is the path of their mapping in messages.
    fn duplicates(&mut self, file: &File<'_>, entries: &[(String, Node)], prefix: &str) {
        for (key, child) in duplicates(entries, |key| key) {
            self.problem(file, child, "is set twice", &format!("{prefix}{key}"));
        }
    }

    fn binding(&mut self, file: &File<'_>, node: &Node) {
        let Value::Map(entries) = &node.value else {
            return self.problem(file, node, "must have the keys name, approles and namespaces", "a binding");
        };
        let before = self.problems.len();

        for (key, child) in entries.iter().filter(|(key, _)| !KEYS.contains(&key.as_str())) {
            self.problem(file, child, &format!("is an unknown key; the valid keys are {}", KEYS.join(", ")), key);
        }

        self.duplicates(file, entries, "");

        let find = |key: &str| entries.iter().find(|(name, _)| name == key).map(|(_, child)| child);
        let name = match find("name").map(|child| &child.value) {
            Some(Value::Text(name)) if !name.is_empty() => name.clone(),
            _ => return self.problem(file, node, "needs a name: logs and `explain` show it", "a binding"),
        };
        if let Some(earlier) = self.names.insert(name.clone(), file.name.clone()) {
            self.problem(file, node, &format!("has the name {name:?}, which {earlier} already uses"), "a binding");
        }

        let mut list = |key: &str, is_required: bool| {
            let Some(child) = find(key) else {
                if is_required {
                    self.problem(file, node, &format!("needs {key}"), &format!("the binding {name:?}"));
                }
                return Vec::new();
            };
            self.texts(file, key, r#"["team-*"]"#, child)
        };

        let roles = list("approles", true);
        let namespaces = list("namespaces", true);
        let service_accounts = list("serviceAccounts", false);

        let roles = roles.into_iter().filter_map(|(node, text)| {
            let accepted = |c: char| c.is_ascii_alphanumeric() || "_-.*{}".contains(c);
            self.check_characters(file, node, "approles", &text, accepted);
            RolePattern::parse(&text).map_err(|error| self.problem(file, node, &error.to_string(), &text)).ok()
        });
        let roles: Vec<RolePattern> = roles.collect();

        let mut patterns = |key: &str, accepted: fn(char) -> bool, texts: Vec<(&Node, String)>| -> Vec<Pattern> {
            let texts = texts.into_iter().map(|(node, text)| {
                self.check_characters(file, node, key, &text, accepted);
                Pattern::new(text)
            });
            texts.collect()
        };
        let namespaces = patterns("namespaces", is_of_a_label, namespaces);
        let service_accounts = patterns("serviceAccounts", |c| c == '.' || is_of_a_label(c), service_accounts);

        let limits = find("secretID").map_or_default(|child| self.limits(file, child, &name));
        let namespace_labels = find("namespaceLabels").map_or_default(|child| self.labels(file, child));
        let authenticated = find("authenticated").is_some_and(|child| self.flag(file, "authenticated", child));

        if self.problems.len() == before {
            self.bindings.push(Binding {
                name: name.into(),
                file: file.name.clone(),
                roles,
                namespaces,
                service_accounts,
                namespace_labels,
                authenticated,
                limits,
            });
        }
    }

    fn flag(&mut self, file: &File<'_>, key: &str, node: &Node) -> bool {
        let is = |word: &str| matches!(&node.value, Value::Text(text) if text.eq_ignore_ascii_case(word));
        if !is("true") && !is("false") {
            self.problem(file, node, "must be true or false", key);
        }
        is("true")
    }

    /// An empty map is an error: after a failed template it would match every Namespace.
    fn labels(&mut self, file: &File<'_>, node: &Node) -> Vec<(String, String)> {
        let entries = if let Value::Map(entries) = &node.value { entries.as_slice() } else { &[] };
        if entries.is_empty() {
            self.problem(file, node, "must have one label or more, such as {tenant: shop}", "namespaceLabels");
        }

        self.duplicates(file, entries, "");
        let mut labels = Vec::new();
        for (key, child) in entries {
            match &child.value {
                Value::Text(value) if !value.contains('*') => labels.push((key.clone(), value.clone())),
                _ => self.problem(file, child, "must be the whole value of a label, without patterns", key),
            }
        }

        labels
    }

    /// The texts of a list that is not empty.
    fn texts<'n>(&mut self, file: &File<'_>, key: &str, example: &str, node: &'n Node) -> Vec<(&'n Node, String)> {
        let items = match &node.value {
            Value::List(items) if !items.is_empty() => items,
            _ => {
                self.problem(file, node, &format!("must be a non-empty list, such as {example}"), key);
                return Vec::new();
            }
        };

        let mut texts = Vec::new();
        for item in items {
            match &item.value {
                Value::Text(text) if !text.is_empty() => texts.push((item, text.clone())),
                _ => self.problem(file, item, "has an item that is empty or not a string", key),
            }
        }

        texts
    }

    fn check_characters(&mut self, file: &File<'_>, node: &Node, key: &str, text: &str, accepted: fn(char) -> bool) {
        if let Some(other) = text.chars().find(|c| !accepted(*c)) {
            let what = format!(
                "has {text:?} with the invalid character {other:?}. \"*\" stands for any characters; there are no \
                                regular expressions"
            );
            self.problem(file, node, &what, key);
        }
    }
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
